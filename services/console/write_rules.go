package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/peek"
	"weir/client/producer"
	"weir/internal/text/doubt"
	"weir/schema/records"
)

// writeRules are the checks of weir produce that depend on the topic. Forms, copies and imports apply them to
// each record before they write any.
type writeRules struct {
	topic  kadm.TopicDetail
	limits producer.Limits
	guard  records.Guard
}

// readWriteRules returns the rules of a topic. Its subjects are listed at most once, within registryCtx, and only if
// a record depends on them.
func (c *cluster) readWriteRules(ctx, registryCtx context.Context, t kadm.TopicDetail) *writeRules {
	rules := &writeRules{topic: t, limits: producer.ReadLimits(ctx, c.Client.Client, t.Topic),
		guard: records.Guard{Files: c.config.SchemaFiles, Registry: c.schemas}}
	if c.schemas != nil {
		rules.guard.Subjects = sync.OnceValues(func() ([2]bool, error) { return c.schemas.SubjectsOf(registryCtx, t.Topic) })
	}
	return rules
}

func (w *writeRules) checkLimits(r *kgo.Record) error {
	return cmp.Or(w.limits.Check(r), w.limits.CheckSize(r))
}

// checkPartition checks a record that has its partition.
func (w *writeRules) checkPartition(r *kgo.Record) error {
	return w.limits.CheckPartition(w.topic.Partitions[r.Partition])
}

// anyPartition returns a random partition for records without a key. It is writable if any is.
func (w *writeRules) anyPartition() int32 {
	for _, i := range rand.Perm(len(w.topic.Partitions)) {
		if w.limits.CheckPartition(w.topic.Partitions[int32(i)]) == nil {
			return int32(i)
		}
	}
	return 0
}

// internalWriteWarning says what a record in an internal topic can destroy. It is "" for other topics.
func (c *cluster) internalWriteWarning(ctx context.Context, topic string) string {
	found := peek.FindInternalTopics(ctx, c.Client, topic)
	if len(found) == 0 {
		return ""
	}
	return fmt.Sprintf("Topic %s stores %s, which a record can overwrite or delete. %s", topic, found[0].Stores,
		sentence(found[0].Deleted))
}

// checkInternal rejects a write to an internal topic, unless the user has chosen it for this very topic.
func (c *cluster) checkInternal(ctx context.Context, topic, chosen string) error {
	if chosen == topic {
		return nil
	}
	if c.internalWriteWarning(ctx, topic) != "" { // the page has the warning beside the box
		return invalid("Topic %s is internal, so a record can destroy data. Choose “Write to this internal topic”.", topic)
	}
	return nil
}

// explainWrite returns the error of a record that was sent.
func (c *cluster) explainWrite(r *kgo.Record, err error) error {
	if isUnanswered(err) || errors.Is(err, kgo.ErrRecordTimeout) {
		return &failure{http.StatusGatewayTimeout, "The brokers did not acknowledge the write in time, so it may or " +
			"may not have succeeded. A partition may be offline or have too few in-sync replicas: see the page Brokers."}
	}
	return c.ProduceError(r, err)
}

// knowsSchemas reports whether the console has a registry or schema files.
func (c *cluster) knowsSchemas() bool { return c.schemas != nil || len(c.config.SchemaFiles) > 0 }

// The labels of the controls that replace the flags of weir produce.
var (
	importControls = map[string]string{
		"--current-time": "“Use the current time”", "--keep-time": "“Keep old timestamps”",
		"--readable": "“Encode with the topic's schema”", "--verbatim": "“Write without a schema”",
	}
	formControls = map[string]string{
		"--readable": "the format “JSON, encoded with …”", "--verbatim": "“Write without a schema”",
		"--ignore-rules": "“Ignore the schema's rules”",
	}
)

// adviseControls replaces the flags of a doubt with a page's controls, or else puts its first flag after
// the advice on a command. It returns other errors as they are.
func adviseControls(err error, controls map[string]string, advice string) error {
	d, ok := errors.AsType[*doubt.Error](err)
	if !ok {
		return err
	}
	var labels []string
	for _, choice := range d.Choices {
		label, ok := controls[choice.Flag]
		if !ok {
			return fmt.Errorf("%s. %s %s", d.Problem, advice, d.Choices[0].Flag)
		}
		labels = append(labels, label)
	}
	return fmt.Errorf("%s. Choose %s", d.Problem, strings.Join(labels, " or "))
}
