package encrypt

import (
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/proxy/filter"
)

// Config configures the filter. Exactly one source of keys must be set.
type Config struct {
	Topics []string `yaml:"topics"` // names, where * matches any characters
	// The names of headers whose values are encrypted too.
	Headers []string `yaml:"headers"`
	// The users that get decrypted records, where * matches any characters.
	Readers filter.Users `yaml:"readers"`
	// What consumers get for values that are not encrypted: "refuse", the default, or "pass".
	Unencrypted string        `yaml:"unencrypted"`
	Copies      []Copy        `yaml:"copies"`
	KeyFile     string        `yaml:"key-file"`
	Vault       *VaultConfig  `yaml:"vault"`
	KMS         *KMSConfig    `yaml:"kms"` // of AWS
	Azure       *AzureConfig  `yaml:"azure"`
	Google      *GoogleConfig `yaml:"google"`
}

// Copy names a topic whose records were encrypted for another topic.
type Copy struct {
	Topic string `yaml:"topic"`
	From  string `yaml:"from"`
}

// patience is how long a request waits for the source of keys. Clients try again after an error,
// and the answer has often arrived by then.
const patience = 2 * time.Second

// Filter encrypts and decrypts records.
type Filter struct {
	topics, headers, readers []string
	copies                   map[string]string // the name of the original topic by that of the copy
	passUnencrypted          bool              // see Config.Unencrypted
	encryptedEarlier         []string          // see SetEncryptedEarlier
	matches                  atomic.Int64
	keys                     *keyring
	ids                      filter.TopicIDs
	sessions                 sessions
	reported                 places
	warnings                 []string
	log                      *slog.Logger
}

// New returns a filter. readFile reads the files that c names. New does not ask a server for keys
// before a client needs them.
func New(c Config, readFile func(name string) ([]byte, error), log *slog.Logger) (*Filter, error) {
	if len(c.Topics) == 0 {
		return nil, errors.New(`no topics are configured: use "*" for all`)
	}
	if len(c.Readers) == 0 {
		return nil, errors.New(`no readers are configured: list the users that may decrypt, or "*" for all`)
	}
	for _, p := range append(append([]string{}, c.Topics...), c.Readers...) {
		if err := filter.CheckPattern(p); err != nil {
			return nil, fmt.Errorf("%q: %w", p, err)
		}
	}
	f := &Filter{
		topics: c.Topics, headers: c.Headers, readers: c.Readers, copies: map[string]string{}, log: log,
	}
	switch c.Unencrypted {
	case "", "refuse", "pass":
		f.passUnencrypted = c.Unencrypted == "pass"
	default:
		return nil, fmt.Errorf("invalid value %q of unencrypted: want refuse or pass", c.Unencrypted)
	}
	for _, copied := range c.Copies {
		if copied.Topic == "" || copied.From == "" {
			return nil, errors.New("copies: each element needs topic and from")
		}
		f.copies[copied.Topic] = copied.From
	}
	source, err := newSource(c, readFile)
	if err != nil {
		return nil, err
	}
	if s := source.remote(); s != nil {
		s.login.log, f.warnings = log, s.warnings
	}
	f.keys = newKeyring(source, log)
	return f, nil
}

// Warnings implements filter.Warner.
func (f *Filter) Warnings() []string { return f.warnings }

// Metrics implements filter.Metered.
func (f *Filter) Metrics(add func(filter.Metric)) {
	add(filter.RuleMatches("encrypt", 1, f.matches.Load()))
}

// Succeed implements filter.Successor. Data keys survive a reload if the key service and the name of
// the key are unchanged.
func (f *Filter) Succeed(old filter.Filter) { f.SucceedAll([]filter.Filter{old}) }

// SucceedAll implements filter.MultiSuccessor, so that data keys also survive if filters are
// inserted, reordered, split or merged.
func (f *Filter) SucceedAll(old []filter.Filter) {
	if slices.Contains(old, filter.Filter(f)) {
		return // f is in use, and has its keys
	}
	for _, each := range old {
		if before, ok := each.(*Filter); ok {
			f.keys.inherit(before.keys, f.usesKeysOf)
		}
	}
}

// usesKeysOf reports whether the filter may need the data keys that are bound to a topic.
func (f *Filter) usesKeysOf(topic string) bool {
	for _, original := range f.copies {
		if original == topic {
			return true
		}
	}
	// The filter does not know its chain here, so any separator may end a tenant's prefix.
	for !filter.MatchesAny(f.topics, topic) {
		end := strings.IndexAny(topic, "._-")
		if end < 0 {
			return false
		}
		topic = topic[end+1:]
	}
	return true
}

// newSource returns the configured source of keys.
func newSource(c Config, readFile func(name string) ([]byte, error)) (keySource, error) {
	configured := 0
	for _, isSet := range []bool{c.KeyFile != "", c.Vault != nil, c.KMS != nil, c.Azure != nil, c.Google != nil} {
		if isSet {
			configured++
		}
	}
	switch {
	case configured != 1:
		return nil, errors.New("want exactly one source of keys: set key-file, vault, kms, azure or google")
	case c.Vault != nil:
		return newVaultSource(*c.Vault, readFile)
	case c.KMS != nil:
		return newKMSSource(*c.KMS)
	case c.Azure != nil:
		return newAzureSource(*c.Azure)
	case c.Google != nil:
		return newGoogleSource(*c.Google, readFile)
	}
	content, err := readFile(c.KeyFile)
	if err != nil {
		return nil, err
	}
	return parseKeyFile(content)
}

// Hooks implements filter.Filter.
func (f *Filter) Hooks() []filter.Hook {
	produce := filter.OnRequest(f.encryptProduce)
	produce.Response = filter.OnResponse(filter.AddRefusals).Response
	produce.Start = f.ignores
	produce.Until = 1 // a request of which only the start was read has no refused records
	fetch := filter.OnRequest(f.checkFetch)
	fetch.Response = filter.OnResponse(f.decryptFetch).Response
	share := filter.OnRequest(f.checkShareFetch)
	share.Response = filter.OnResponse(f.decryptShareFetch).Response
	return []filter.Hook{produce, fetch, share}
}

// encrypts reports whether the filter encrypts a topic. It cannot encrypt what brokers write.
func (f *Filter) encrypts(x *filter.Exchange, topic string) bool {
	_, matches := x.MatchTopic(f.topics, topic)
	return topic != "" && !filter.IsInternal(topic) && matches
}

// topicName returns the name of a topic in a message that has either its name or its id. The result
// is "" if the id is unknown.
func (f *Filter) topicName(name string, id [16]byte) string {
	if name == "" && id != [16]byte{} {
		return f.ids.Name(id)
	}
	return name
}

// boundName returns the name of the topic for which the records in a topic are encrypted.
func (f *Filter) boundName(topic string) string {
	if original, ok := f.copies[topic]; ok {
		return original
	}
	return topic
}

// mayRead reports whether a client gets decrypted records.
func (f *Filter) mayRead(c filter.Client) bool {
	return filter.AllowsUser(f.readers, &c)
}

// namesEncrypted reports whether a request names a topic that the filter encrypts.
func (f *Filter) namesEncrypted(x *filter.Exchange, r kmsg.Request) bool {
	switch q := r.(type) {
	case *kmsg.FetchRequest:
		for _, topic := range q.Topics {
			if f.encrypts(x, f.topicName(topic.Topic, topic.TopicID)) {
				return true
			}
		}
	case *kmsg.ShareFetchRequest:
		for _, requestTopic := range q.Topics {
			if f.encrypts(x, f.ids.Name(requestTopic.TopicID)) {
				return true
			}
		}
	}
	return false
}
