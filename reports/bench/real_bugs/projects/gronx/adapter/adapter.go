// Package adapter offers the module in the form that the glue needs.
package adapter

import (
	"time"

	"github.com/adhocore/gronx"
)

// Next returns the first match after a time, in milliseconds since 1970.
func Next(expression string, afterMs int64, zone string) (any, error) {
	location, err := time.LoadLocation(zone)
	if err != nil {
		return nil, err
	}
	due, err := gronx.NextTickAfter(expression, time.UnixMilli(afterMs).In(location), false)
	return due.UnixMilli(), err
}
