// Package adapter offers the obfuscator in the form that the glue needs.
package adapter

import "github.com/DataDog/go-sqllexer"

// Digest returns a statement without its literals.
func Digest(sql string) (any, error) {
	text, _, err := sqllexer.ObfuscateAndNormalize(sql, sqllexer.NewObfuscator(), sqllexer.NewNormalizer())
	return text, err
}
