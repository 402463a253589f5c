package main

import (
	"fmt"
	"time"

	"github.com/adhocore/gronx/adapter"
)

func main() {
	due, _ := adapter.Next("* 3 * * *", 1700000000000, "UTC")
	fmt.Println(time.UnixMilli(due.(int64)).UTC().Format("15:04"))
}
