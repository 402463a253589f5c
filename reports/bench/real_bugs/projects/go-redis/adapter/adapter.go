// Package adapter offers the module in the form that the glue needs.
package adapter

import (
	"bytes"
	"errors"
	"io"

	"github.com/redis/go-redis/v9/internal/proto"
)

// Read returns the first reply and its size, or nil if it is incomplete.
func Read(data []byte) (any, error) {
	source := bytes.NewReader(data)
	reader := proto.NewReader(source)
	value, err := reader.ReadReply()
	var reply interface{ RedisError() }
	switch {
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		return nil, nil
	case err == proto.Nil:
		value = nil
	case errors.As(err, &reply):
		value = err
	case err != nil:
		return nil, err
	}
	return []any{value, len(data) - source.Len() - reader.Buffered()}, nil
}
