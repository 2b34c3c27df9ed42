package old

import (
	"slices"
	"testing"

	compat "weir/compat-tests"
)

// TestThroughProxy lets clients of several ages write and read through a proxy, in both of its
// modes. In the second one, the proxy has to decode what they send.
func TestThroughProxy(t *testing.T) {
	installForPython(t)
	b := compat.Shared(t)
	for mode, args := range map[string][]string{
		"ports":  {"--base-port", "-1"},
		"single": {"--single"},
	} {
		args = append(args, "--upstream", b.Addr, "--listen", "127.0.0.1:0")
		addr := compat.StartProxy(t, args...)[""]
		topic := compat.CreateTopic(t, b, 1)
		for i, c := range clients {
			if !slices.Contains([]string{"Java 0.8.2.2", "Java 0.9.0.1", "Java 0.10.2.2", "kcat as 0.9",
				"kafka-python as 0.8.2"}, c.name) {
				continue
			}
			t.Run(mode+"/"+c.name, func(t *testing.T) {
				sets := c.sets([]string{"gzip"}, i)
				start := compat.EndOffset(t, b, topic, 0)
				if err := c.write(addr, topic, sets); err != nil {
					t.Fatal(err)
				}
				checkWritten(t, &c, readFrom(t, b, topic, start), sets)
				want := readFrom(t, b, topic, 0)
				got, err := c.read(addr, topic, mode+c.group(), len(want))
				if err != nil {
					t.Fatal(err)
				}
				compareRecords(t, got, c.seen(want))
			})
		}
	}
}
