package tools

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// decodeJSON reads JSON that a user has written. Its error names the field that has a wrong type,
// and not the types of Go.
func decodeJSON(text []byte, into any) error {
	err := json.Unmarshal(text, into)
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	found, _, _ := strings.Cut(wrong.Value, " ") // without the number itself
	if wrong.Field == "" {
		return fmt.Errorf("The JSON text must be an object, and is of the type %s", found)
	}
	return fmt.Errorf("The field `%s` has a value of the wrong type: %s", wrong.Field, found)
}
