package avro

import (
	"testing"

	"weir/schema"
)

func TestFormatNameIgnoresCase(t *testing.T) {
	const fixed = `{"type":"fixed","name":"F","size":1}`
	s, err := Parse(`["F"]`, []schema.Import{{Name: "F", Text: fixed}})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := s.Render("RESOLVED"); err != nil || got != "["+fixed+"]" {
		t.Errorf("got %s, %v", got, err)
	}
}
