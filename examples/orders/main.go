// An order service. An order gets its number from a sequence, and takes its items out of the stock in one transaction.
//
//	orders stock ITEM COUNT
//	orders order ITEM…
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	"kahuna"
)

func order(ctx context.Context, db *kahuna.Client, items []string) error {
	if err := db.CreateSequence(ctx, "orders"); err != nil && !errors.Is(err, kahuna.ErrExists) {
		return err
	}
	// The function below may run several times, so the number is taken before it.
	number, err := db.Next(ctx, "orders")
	if err != nil {
		return err
	}
	err = db.Transact(ctx, func(t *kahuna.Transaction) error {
		for _, item := range items {
			stock, err := t.Get("stock/" + item)
			if err != nil {
				return err
			}
			left := 0
			if stock != nil {
				left, _ = strconv.Atoi(string(stock.Value))
			}
			if left < 1 {
				return fmt.Errorf("%s is sold out", item)
			}
			t.Put("stock/"+item, []byte(strconv.Itoa(left-1)))
		}
		t.Put(fmt.Sprintf("orders/%010d", number), []byte(strings.Join(items, ",")))
		return nil
	})
	if err == nil {
		fmt.Println("order", number)
	}
	return err
}

func run(ctx context.Context, db *kahuna.Client, words []string) error {
	if len(words) > 1 && words[0] == "order" {
		return order(ctx, db, words[1:])
	}
	if len(words) != 3 || words[0] != "stock" {
		return errors.New("usage: orders stock ITEM COUNT | order ITEM…")
	}
	count, err := strconv.ParseInt(words[2], 10, 64)
	if err == nil {
		_, err = db.Add(ctx, "stock/"+words[1], count)
	}
	return err
}

func main() {
	log.SetFlags(0)
	db, err := kahuna.New(kahuna.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	if err := run(context.Background(), db, os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}
