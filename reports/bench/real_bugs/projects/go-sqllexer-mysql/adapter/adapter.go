// Package adapter offers the module in the form that the glue needs.
package adapter

import "github.com/DataDog/go-sqllexer"

// Digest returns a statement of MySQL without its literals.
func Digest(sql string) (any, error) {
	dialect := sqllexer.WithDBMS(sqllexer.DBMSMySQL)
	text, _, err := sqllexer.ObfuscateAndNormalize(sql, sqllexer.NewObfuscator(), sqllexer.NewNormalizer(), dialect)
	return text, err
}
