package console

import (
	"strings"
	"testing"
)

func TestFormFieldTooLongToEncode(t *testing.T) {
	s := start(t)
	s.contains(s.post("/create", 422, "name", "a", "settings", "cleanup.policy="+strings.Repeat("x", 1<<15)), "too long")
	s.post("/create", 200, "name", "a")
}
