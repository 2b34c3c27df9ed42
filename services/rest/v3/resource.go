package v3

import (
	"bufio"
	"bytes"
	"io"
	"iter"
	"strings"

	"weir/internal/net/httpmemory"
)

// resource is what all resources begin with.
type resource struct {
	Kind     string   `json:"kind"`
	Metadata metadata `json:"metadata"`
}

type metadata struct {
	Self string `json:"self"`
	Name string `json:"resource_name,omitempty"`
}

// related is a link to another resource.
type related struct {
	Related string `json:"related"`
}

// list is a list of resources.
type list[T any] struct {
	Kind     string       `json:"kind"`
	Metadata listMetadata `json:"metadata"`
	Data     []T          `json:"data"`
	more     iter.Seq[T]  // resources behind those in Data, which are made while they are written
}

type listMetadata struct {
	Self string  `json:"self"`
	Next *string `json:"next"` // always null, because lists have one page
}

func newList[T any](kind, self string, data []T) *list[T] {
	if data == nil {
		data = []T{} // an empty list, and not null
	}
	return &list[T]{Kind: kind, Metadata: listMetadata{Self: self}, Data: data, more: nil}
}

// writeParts writes the list resource by resource. The text of all resources can be much larger
// than the answer of the cluster.
func (l *list[T]) writeParts(w io.Writer) error {
	out := bufio.NewWriter(w)
	frame := encodeJSONText(&list[T]{Kind: l.Kind, Metadata: l.Metadata})
	_, _ = out.Write(bytes.TrimSuffix(frame, []byte("null}"))) // Flush returns the error
	err := httpmemory.WriteList(out, func(yield func(T) bool) {
		for _, r := range l.Data {
			if !yield(r) {
				return
			}
		}
		if l.more != nil {
			l.more(yield)
		}
	})
	if err != nil {
		return err
	}
	_, _ = out.WriteString("}\n")
	return out.Flush()
}

// resourceName returns the name of a resource from pairs of a type and a name. The name of a last
// type can be missing.
func resourceName(cluster string, pairs ...string) string {
	var out strings.Builder
	out.WriteString("crn:///kafka=")
	out.WriteString(cluster)
	for i, part := range pairs {
		separator := byte('/')
		if i%2 == 1 {
			separator = '='
		}
		out.WriteByte(separator)
		out.WriteString(part)
	}
	return out.String()
}
