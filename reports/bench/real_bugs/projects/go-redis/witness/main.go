package main

import (
	"fmt"

	"github.com/redis/go-redis/v9/adapter"
)

func main() {
	defer func() {
		if recover() != nil {
			fmt.Println("panic")
		}
	}()
	if _, err := adapter.Read([]byte("%1\r\n*1\r\n:1\r\n:2\r\n")); err != nil {
		fmt.Println("rejected")
	}
}
