package main

import (
	"fmt"

	"github.com/tetratelabs/wazero/adapter"
)

// The module has its memory section before its type section.
func main() {
	_, err := adapter.Load([]byte("\x00asm\x01\x00\x00\x00\x05\x03\x01\x00\x01\x01\x04\x01\x60\x00\x00"))
	fmt.Println(err)
}
