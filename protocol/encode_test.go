package protocol

import (
	"errors"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAppendTooLong(t *testing.T) {
	for _, version := range []int16{0, 4} {
		q := &kmsg.HeartbeatRequest{Version: version, Group: strings.Repeat("x", MaxString+1)}
		if b, err := Append([]byte("head"), q); !errors.Is(err, ErrTooLong) || string(b) != "head" {
			t.Errorf("Append v%d: %d bytes, %v", version, len(b), err)
		}
		if _, err := AppendRequest(nil, kmsg.NewRequestFormatter(), q, 1); !errors.Is(err, ErrTooLong) {
			t.Errorf("AppendRequest v%d: %v", version, err)
		}
		q.Group = q.Group[1:]
		dst := make([]byte, 0, 2*MaxString)
		var err error
		if n := testing.AllocsPerRun(10, func() { _, err = Append(dst, q) }); n != 0 || err != nil {
			t.Errorf("the longest string in v%d: %v allocations, %v", version, n, err)
		}
	}
	if _, err := Append(nil, &kmsg.ApiVersionsRequest{}); err != nil {
		t.Errorf("a message without fields: %v", err)
	}
}

func TestLongErrorMessagesAreShortened(t *testing.T) {
	message := "topic " + strings.Repeat("€", MaxString) + " is invalid"
	check := func(got *string) {
		t.Helper()
		if s := *got; !strings.HasPrefix(s, "topic €") || !strings.HasSuffix(s, "€ is invalid") || !utf8.ValidString(s) {
			t.Errorf("the message is %.600q", s)
		}
	}
	b, err := Append(nil, &kmsg.CreateTopicsResponse{Version: 4, Topics: []kmsg.CreateTopicsResponseTopic{
		{ErrorCode: int16(InvalidConfig), ErrorMessage: &message}, {Topic: "created"},
	}})
	created := kmsg.CreateTopicsResponse{Version: 4}
	if err := errors.Join(err, created.ReadFrom(b)); err != nil {
		t.Fatal(err)
	}
	check(created.Topics[0].ErrorMessage)
	if a, b := Code(created.Topics[0].ErrorCode), Code(created.Topics[1].ErrorCode); a != UnknownServerError || b != None {
		t.Errorf("the codes are %v and %v", a, b)
	}

	var e ProduceEncoder
	e.Start(8, 1, 1)
	e.Topic("t", UUID{}, 1)
	e.Partition(&ProducePartition{Message: message, RecordErrors: []RecordError{{Message: message}}})
	produced := kmsg.ProduceResponse{Version: 8}
	if err := produced.ReadFrom(e.Finish(0, nil)[8:]); err != nil {
		t.Fatal(err)
	}
	check(produced.Topics[0].Partitions[0].ErrorMessage)
	check(produced.Topics[0].Partitions[0].ErrorRecords[0].ErrorMessage)
}
