package commands

import (
	"context"
	"io"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

// inTerminal returns what a command prints to a terminal.
func (s shell) inTerminal(command func(context.Context, *Session) error) string {
	s.Helper()
	user, terminal := openTerminal(s.T)
	c, err := Connect(s.Context(), s.Options, Streams{Out: terminal, Err: io.Discard})
	if err != nil {
		s.Fatal(err)
	}
	defer c.Close()
	if err := command(s.Context(), c); err != nil {
		s.Fatal(err)
	}
	terminal.Close()
	out, _ := io.ReadAll(user) // a closed terminal ends with an error
	return strings.NewReplacer("\r", "", bold, "", red, "!", reset, "").Replace(string(out))
}

func TestTerminalShowsProblemsOfGroups(t *testing.T) {
	t.Setenv("NO_COLOR", "")
	sh := startWithOddOffsets(t)
	sh.contains(sh.inTerminal(listGroups), `
GROUP    STATE  LAG         PROBLEM
!billing  Empty  unknown     1 offset out of range
!late     Empty  6           1 offset out of range
new      Empty  at least 2
stopped  Empty  unknown
`)
	sh.contains(sh.inTerminal(showBilling), "!t      0          150        6    unknown  offset out of range\n")
}

func TestOnlyTerminalNamesTopicOfRegistry(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	list := func(ctx context.Context, s *Session) error { return s.Topics(ctx) }
	sh.create("orders", 1)
	without := sh.inTerminal(list)
	sh.create("_schemas", 1)
	sh.contains(sh.inTerminal(list), "\nThe schema registry stores its schemas in _schemas.\n")
	if got := without + sh.try("", list); strings.Contains(got, "registry") {
		t.Errorf("got a note without the topic or without a terminal:\n%s", got)
	}
}
