package encrypt

import "weir/proxy/filter"

// Earlier releases ignored a topic that matches only without a tenant's prefix. Its stored records
// may therefore be plaintext, or encrypted by another filter alone. Both have to stay readable.

// passesUnencrypted reports whether consumers get the plaintext values of an encrypted topic.
func (f *Filter) passesUnencrypted(topic string) bool {
	return f.unencrypted == "pass" || f.unencrypted == "" && !filter.MatchesAny(f.topics, topic)
}

// SetEncryptedEarlier sets the patterns of the topics that earlier filters of the chain encrypt,
// with the prefixes that f sees. It must be called before f is used.
func (f *Filter) SetEncryptedEarlier(patterns []string) { f.encryptedEarlier = patterns }

// leavesToEarlier reports whether the filter only checks the readers of an encrypted topic.
func (f *Filter) leavesToEarlier(topic string) bool {
	return len(f.encryptedEarlier) > 0 && filter.MatchesAny(f.encryptedEarlier, topic) &&
		!filter.MatchesAny(f.topics, topic)
}
