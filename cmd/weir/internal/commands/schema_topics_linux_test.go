package commands

import (
	"bufio"
	"context"
	"errors"
	"io"
	"strings"
	"testing"

	"weir/broker/brokertest"
)

func TestCancelAfterWarningOfSchemaLoss(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.createWithKey("_schemas", "key")
	user, terminal := openTerminal(t)
	s, err := Connect(t.Context(), sh.Options, Streams{Out: io.Discard, Err: terminal})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	ctx, interrupt := context.WithCancel(t.Context())
	go func() {
		defer interrupt()
		for lines := bufio.NewScanner(user); lines.Scan(); {
			if strings.Contains(lines.Text(), "Ctrl-C") {
				return
			}
		}
	}()
	if err := s.DeleteTopics(ctx, []string{"_schemas"}); !errors.Is(err, context.Canceled) {
		t.Errorf("got the error %v, want a cancellation", err)
	}
	if _, err := s.find(t.Context(), "_schemas"); err != nil {
		t.Error(err)
	}
}
