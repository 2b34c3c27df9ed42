package encrypt

import "weir/proxy/filter"

// Earlier releases ignored a topic that matches only without a tenant's prefix. Its stored records
// may therefore be encrypted by another filter alone, and have to stay readable.

// SetEncryptedEarlier sets the patterns of the topics that earlier filters of the chain encrypt,
// with the prefixes that f sees. It must be called before f is used.
func (f *Filter) SetEncryptedEarlier(patterns []string) { f.encryptedEarlier = patterns }

// leavesToEarlier reports whether the filter only checks the readers of an encrypted topic.
func (f *Filter) leavesToEarlier(topic string) bool {
	return len(f.encryptedEarlier) > 0 && filter.MatchesAny(f.encryptedEarlier, topic) &&
		!filter.MatchesAny(f.topics, topic)
}
