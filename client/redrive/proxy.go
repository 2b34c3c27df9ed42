package redrive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
)

var (
	errMasked = errors.New("the proxy's mask filter has replaced its key or value with null; " +
		"connect as a user without masking")
	errEncrypted = errors.New("it is encrypted for its topic, and would stop the consumers of another; " +
		"connect through the proxy that has the encrypt filter")
)

// checkUnmasked fails if a proxy masks the records of a topic. See protocol.RedriveGroupPrefix.
func checkUnmasked(ctx context.Context, c *client.Client, o *Options, topic string) error {
	group := groupOf(&Options{Source: o.Source, To: o.To})
	err := retry(ctx, func(ctx context.Context) error {
		q := kmsg.NewPtrOffsetFetchRequest()
		q.Group, q.Topics = group, []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}
		resp, err := q.RequestWith(ctx, c.Client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	switch {
	case errors.Is(err, kerr.PolicyViolation):
		return fmt.Errorf("the proxy masks the records of topic %s, so they would return with masked fields; connect as a "+
			"user without masking", topic)
	case err != nil:
		return fmt.Errorf("cannot read the offsets of group %s: %w", group, denied(err, "Read on group "+group))
	}
	return nil
}

// isMasked reports whether the mask filter could not parse a record. It would return as a tombstone.
func isMasked(r *kgo.Record) bool {
	return slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == "weir-mask" })
}

// encrypted is the magic and the version of docs/reference/formats/encryption.md.
var encrypted = []byte("\xeeWE\x01")

func isEncrypted(r *kgo.Record) bool {
	return bytes.HasPrefix(r.Value, encrypted) ||
		slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return bytes.HasPrefix(h.Value, encrypted) })
}
