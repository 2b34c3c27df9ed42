package cutover

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"reflect"
	"regexp"
	"testing"
	"time"

	"weir/config"
	"weir/protocol"
)

func (p *pair) detacher() *Detacher {
	c, err := connectTo([]string{p.standby.addr()}, p.standby.dial)
	if err != nil {
		p.Fatal(err)
	}
	p.Cleanup(c.Close)
	return &Detacher{Client: c, Server: p.standby.addr(), Out: &p.out}
}

func TestDetachWaitsForRecords(t *testing.T) {
	withPair(t, func(p *pair) {
		p.source.topics["b"].end = 17
		p.after(5*time.Second, func() { p.standby.topics["b"].end = 17 })
		p.wantError(p.detacher().Detach(p.deadline()), "")
		if end := p.standby.topics["b"].end; end != 17 {
			p.Errorf("topic b was detached at offset %d, want 17", end)
		}
		p.wantStates("", "")
		p.wantFollows(false)
		p.wantOutput("topic a is now writable\nwaiting for 1 topic: 7 records are missing\n" +
			"topic b is now writable\nstandby:9092: 2 topics detached\n")
	})
}

// An interrupted command must not leave a topic that detaches itself later, unnoticed.
func TestInterruptedDetach(t *testing.T) {
	for name, c := range map[string]struct {
		block func(*topic)
		want  string
	}{
		"an open transaction": {func(t *topic) { t.openTxn = true }, "transactions are open there"},
		"another topic id": {
			func(t *topic) { t.sourceCode = protocol.InconsistentTopicID }, "weir topics delete b -b standby:9092",
		},
	} {
		t.Run(name, func(t *testing.T) {
			withPair(t, func(p *pair) {
				c.block(p.standby.topics["b"])
				ctx, cancel := context.WithTimeout(p.Context(), 5*time.Second)
				defer cancel()
				p.wantError(p.detacher().Detach(ctx), "deadline exceeded")
				p.wantStates("", config.Following)
				p.wantFollows(true)
				p.wantOutput(c.want)
				p.wantOutput("not detached: 1 topic")
			})
		})
	}
}

// Waiting cannot complete a topic that may have missed a tombstone.
func TestDetachFailsAfterMissedTombstone(t *testing.T) {
	for code, first := range map[protocol.Code]string{
		protocol.SourceCompacted:     "delete.retention.ms in the source is longer than a copy takes, such as 86400000",
		protocol.SourceConfigsDenied: "grant DescribeConfigs on it in the source",
	} {
		withPair(t, func(p *pair) {
			p.standby.topics["b"].sourceCode = code
			p.wantError(p.detacher().Detach(p.deadline()), first+", then delete the one here: weir topics delete b -b standby:9092")
			p.wantStates("", config.Following)
			p.wantFollows(true)
		})
	}
}

func TestDetachSomeTopics(t *testing.T) {
	for _, detach := range []func(*Detacher, context.Context) error{(*Detacher).Detach, (*Detacher).DetachNow} {
		withPair(t, func(p *pair) {
			d := p.detacher()
			d.Pattern = regexp.MustCompile("^b$")
			p.wantError(detach(d, p.deadline()), "")
			p.wantStates(config.Following, "")
			p.wantFollows(true)

			d = p.detacher()
			d.Pattern = regexp.MustCompile("^b$")
			p.wantError(detach(d, p.deadline()), "no matching topic follows")
		})
	}
}

func TestDetachNowReportsMissingRecords(t *testing.T) {
	withPair(t, func(p *pair) {
		p.addTopic("c")
		p.addTopic("deleted")
		p.source.topics["b"].end = 17
		p.standby.topics["c"].sourceCode = protocol.NetworkException
		p.standby.topics["deleted"].sourceCode = protocol.UnknownTopicOrPartition
		d := p.detacher()
		d.JSON = true
		p.wantError(d.DetachNow(p.deadline()), "")
		p.wantStates("", "", "", "")
		p.wantFollows(false)

		type result struct {
			Detached []string
			Missing  []missing
		}
		var got result
		p.wantError(json.Unmarshal([]byte(p.out.String()), &got), "")
		want := result{[]string{"a", "b", "c", "deleted"}, []missing{
			{Topic: "b", Records: 7},
			{Topic: "c", Records: -1, Reason: protocol.ExplainSource(protocol.NetworkException)},
		}}
		if !reflect.DeepEqual(got, want) {
			p.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// Only --now stops a cluster from following before it has any topics.
func TestDetachWithoutTopics(t *testing.T) {
	withPair(t, func(p *pair) {
		clear(p.standby.topics)
		p.wantError(p.detacher().Detach(p.deadline()), "has none of its topics yet")
		p.wantFollows(true)
		p.wantError(p.detacher().DetachNow(p.deadline()), "")
		p.wantFollows(false)
		p.wantError(p.detacher().Detach(p.deadline()), "no topic follows another cluster")
		p.wantError(p.detacher().DetachNow(p.deadline()), "no topic follows another cluster")
	})
}

func TestDetachDryRun(t *testing.T) {
	for want, detach := range map[string]func(*Detacher, context.Context) error{
		"": (*Detacher).Detach, "b-0: 7 records are missing\n": (*Detacher).DetachNow,
	} {
		withPair(t, func(p *pair) {
			p.source.topics["b"].end = 17
			d := p.detacher()
			d.DryRun = true
			p.wantError(detach(d, p.deadline()), "")
			p.wantOutput(want + "standby:9092: 2 topics would be detached\n")
			p.wantStates(config.Following, config.Following)
			p.wantFollows(true)
			p.standby.readOnly["b"] = true
			p.wantError(detach(d, p.deadline()), "topic b was not detached")
		})
	}
}

func TestDetachNowReportsPartialWork(t *testing.T) {
	withPair(t, func(p *pair) {
		p.standby.readOnly["b"] = true
		p.wantError(p.detacher().DetachNow(p.deadline()), "1 topic detached before: a")
		p.wantStates("", config.Following)
	})
}

// The output is the only report of the records that were given up.
func TestDetachWithFailedOutput(t *testing.T) {
	withPair(t, func(p *pair) {
		d := p.detacher()
		reader, writer := io.Pipe()
		reader.CloseWithError(errors.New("disk full"))
		d.Out = writer
		p.wantError(d.DetachNow(p.deadline()), "2 topics detached): disk full")
		p.wantFollows(false)
	})
}
