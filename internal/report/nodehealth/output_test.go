package nodehealth

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
)

func TestOutputOutlastsHungWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe() // blocks until it is read
		o := &Output{To: w}
		o.Dropped = func(lines int) { fmt.Fprintln(o, "dropped", lines) }
		long := strings.Repeat("x", maxOutputQueue/2)
		for _, line := range []string{"first", "second", long, long, long} {
			fmt.Fprintln(o, line)
		}
		var got strings.Builder
		go func() { _, _ = io.Copy(&got, r) }() // ends without an error when w is closed
		o.Flush()
		fmt.Fprintln(o, "last") // is not queued, so it needs no Flush
		w.Close()
		synctest.Wait()
		if text := strings.ReplaceAll(got.String(), long, "long"); text != "first\nsecond\nlong\ndropped 2\nlast\n" {
			t.Errorf("the log is %q", text)
		}
	})
}
