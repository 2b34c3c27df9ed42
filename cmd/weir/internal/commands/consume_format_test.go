package commands

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The output for a pipe is that of kcat 1.7.1, except that its < has no effect.
func TestTemplate(t *testing.T) {
	full := &kgo.Record{Topic: "t", Partition: 2, Offset: 7, Timestamp: time.UnixMilli(1234), Key: []byte("\xff\xff\xff\xfe"),
		Value: []byte("\x01\x02\xf0\x1bx"), Headers: []kgo.RecordHeader{{Key: "a\x1b", Value: []byte("1\a")}, {Key: "n"}, {Key: "e", Value: []byte{}}}}
	for _, c := range []struct {
		record                 *kgo.Record
		format, pipe, terminal string
	}{
		{full, `%t[%p]@%o %T %K %S 100%%\t\x41\65\P\\\n`, "t[2]@7 1234 4 5 100%\tAAP\\\n", ""},
		{full, "%s|%h", "\x01\x02\xf0\x1bx|a\x1b=1\a,n=NULL,e=", "����x|a�=1�,n=NULL,e="},
		{full, "%R%k", "\x00\x00\x00\x05\xff\xff\xff\xfe", "��������"},
		{full, "%{i$}k %{I}k %{hB s}s %{<Hb}s", "-2 4294967294 258240 \x1bx 513-16", "-2 4294967294 258240 �x 513-16"},
		{&kgo.Record{}, "%k|%K|%s|%S|%h", "|-1||-1|", "|-1|(tombstone)|-1|"},
	} {
		template, err := parseTemplate(c.format)
		for terminal, want := range map[bool]string{false: c.pipe, true: c.terminal} {
			got, failure := template.append(nil, c.record, c.record.Key, c.record.Value, terminal)
			if err != nil || failure != nil || want != "" && string(got) != want {
				t.Errorf("%s: got %q, %v, %v, want %q", c.format, got, err, failure, want)
			}
		}
		out := make([]byte, 0, 100)
		if n := testing.AllocsPerRun(10, func() { _, _ = template.append(out, c.record, c.record.Key, c.record.Value, false) }); n > 0 {
			t.Errorf("%s allocates %v times", c.format, n)
		}
	}
	for _, format := range []string{"%v", "%", "%é", "%{}s", "%{z}s", "%{hzh}s", "%{i}o", "%{i"} {
		if _, err := parseTemplate(format); err == nil {
			t.Errorf("%s is accepted", format)
		}
	}
	for _, format := range []string{"x%{q}s", "x%{h$}s"} {
		template, _ := parseTemplate(format)
		if got, err := template.append(nil, full, full.Key, full.Value, false); err == nil || len(got) > 0 {
			t.Errorf("%s: got %q, %v", format, got, err)
		}
	}
	if got := string(appendText(nil, []byte("k"), nil, true, true)); got != "k\t(tombstone)\n" {
		t.Errorf("a terminal shows a tombstone as %q", got)
	}
}
