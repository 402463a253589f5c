package main

import (
	"fmt"
	"time"

	"github.com/hashicorp/golang-lru/v2/expirable"
)

// The witness reads a key while it expires. No read may find the key without its value.
func main() {
	cache := expirable.NewLRU[string, string](0, nil, 300*time.Millisecond)
	for range 5 {
		cache.Add("a", "value")
		for value, found := cache.Get("a"); found; value, found = cache.Get("a") {
			if value == "" {
				fmt.Println("found without a value")
				return
			}
		}
	}
	fmt.Println("missing")
}
