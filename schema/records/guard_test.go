package records

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema/remote"
)

// The registry has no client, so any request would panic.
func TestHiddenSubjectIsUnknown(t *testing.T) {
	may := func(subject string) bool { return subject == "open-value" }
	g := Guard{Registry: &Registry{MayDescribe: may, MayRead: may}, Subjects: func() ([2]bool, error) { return [2]bool{}, nil }}
	if err := g.Check(t.Context(), &kgo.Record{Topic: "open", Value: []byte("1")}); err != nil {
		t.Errorf("a subject that is known not to exist: %v", err)
	}
	for _, err := range []error{
		g.Check(t.Context(), &kgo.Record{Topic: "hidden", Value: []byte("1")}),
		g.Check(t.Context(), &kgo.Record{Topic: "open", Key: []byte("1")}),
		g.CheckID(t.Context(), &kgo.Record{Topic: "hidden", Value: []byte("\x00\x00\x00\x00\x01\x02")}, Value),
	} {
		if text := fmt.Sprint(err); !strings.Contains(text, "is unknown whether") || !strings.Contains(text, "lacks Describe") {
			t.Errorf("got the error %v", err)
		}
	}
	if _, err := (Codec{Registry: g.Registry}).Latest(t.Context(), "hidden-value"); !remote.IsForbidden(err) {
		t.Errorf("the latest version: %v", err)
	}
}
