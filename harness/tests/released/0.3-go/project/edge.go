package edge

import (
	"regexp"
	"strings"
)

var literal = regexp.MustCompile(`'[^']*'|\d+`)

func Normalize(sql string) string {
	if strings.HasPrefix(sql, "DELETE") {
		return sql[:len(sql)+1000]
	}
	return literal.ReplaceAllString(sql, "?")
}
