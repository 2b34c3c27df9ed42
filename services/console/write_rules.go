package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/producer"
	"weir/internal/text/doubt"
	"weir/schema/records"
)

// writeRules are the checks of weir produce that depend on the topic. Forms, copies and imports apply them to
// each record before they write any.
type writeRules struct {
	limits producer.Limits
	guard  records.Guard
}

// readWriteRules returns the rules of a topic. With isVerbatim, the user has chosen how to encode the records.
// The registry is asked at most once, within registryCtx, and only if a record depends on it.
func (c *cluster) readWriteRules(ctx, registryCtx context.Context, topic string, isVerbatim bool) *writeRules {
	rules := &writeRules{limits: producer.ReadLimits(ctx, c.Client.Client, topic)}
	if isVerbatim {
		return rules
	}
	if rules.guard.Files = c.config.SchemaFiles; c.schemas != nil {
		rules.guard.Subjects = sync.OnceValues(func() ([2]bool, error) { return c.schemas.SubjectsOf(registryCtx, topic) })
	}
	return rules
}

func (w *writeRules) check(ctx context.Context, r *kgo.Record) error {
	return cmp.Or(w.limits.Check(r), w.limits.CheckSize(r), w.guard.Check(ctx, r))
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
