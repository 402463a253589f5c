package main

import (
	"fmt"

	"github.com/netresearch/go-cron/adapter"
)

func main() {
	due, err := adapter.Next("0 0 * * THU", 1700000000000, "UTC")
	fmt.Println(due, err != nil)
}
