// Needs protoc.
fn main() -> std::io::Result<()> {
    tonic_prost_build::configure()
        .build_server(false)
        .build_transport(false)
        .compile_protos(&["kahuna_v1.proto"], &["../../kahuna/gateway/grpc/proto"])
}
