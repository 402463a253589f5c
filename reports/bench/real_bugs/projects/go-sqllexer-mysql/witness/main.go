package main

import (
	"fmt"

	"github.com/DataDog/go-sqllexer/adapter"
)

func main() {
	text, _ := adapter.Digest(`SELECT a FROM t WHERE b = "secret"`)
	fmt.Println(text)
}
