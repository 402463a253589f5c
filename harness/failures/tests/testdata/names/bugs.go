package bugs

import "fmt"

// Decode rejects every text, with a message that quotes it.
func Decode(text string) error {
	if len(text) > 4 {
		return fmt.Errorf("bugs: key %s is already defined", text)
	}
	return fmt.Errorf("bugs: invalid escape in %s", text)
}
