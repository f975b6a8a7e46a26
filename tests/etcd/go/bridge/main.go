// bridge ADDRESS SERVICE/METHOD makes one gRPC call. Requests and replies are lines of JSON.
package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	_ "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func main() {
	path := "etcdserverpb." + os.Args[2]
	name := protoreflect.FullName(strings.ReplaceAll(path, "/", "."))
	method := must(protoregistry.GlobalFiles.FindDescriptorByName(name)).(protoreflect.MethodDescriptor)
	connection := must(grpc.NewClient(os.Args[1], grpc.WithTransportCredentials(insecure.NewCredentials())))
	kind := &grpc.StreamDesc{ClientStreams: method.IsStreamingClient(), ServerStreams: true}
	stream := must(connection.NewStream(context.Background(), kind, "/"+path))
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			request := dynamicpb.NewMessage(method.Input())
			_ = stream.SendMsg(must(request, protojson.Unmarshal(lines.Bytes(), request))) // RecvMsg has the error
		}
	}()
	for {
		reply := dynamicpb.NewMessage(method.Output())
		if err := stream.RecvMsg(reply); err != nil {
			if err != io.EOF {
				fmt.Printf("{\"code\":%d,\"text\":%q}\n", status.Code(err), status.Convert(err).Message())
			}
			return
		}
		fmt.Println(string(must(protojson.MarshalOptions{UseProtoNames: true}.Marshal(reply))))
	}
}
