package cmdline

import (
	"slices"
	"strings"

	"weir/internal/text/lazyregexp"
	"weir/internal/text/weburl"
)

// isPlain matches words that shells leave unchanged. zsh expands a leading equals sign.
var isPlain = lazyregexp.New(`^[\w.,:/@-][\w.,:/=@-]*$`)

// Quote returns text as one word of a shell.
func Quote(text string) string {
	if isPlain().MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// Join returns a command line without the passwords of its URLs.
func Join(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		if strings.Contains(word, "://") {
			word = weburl.Redact(word)
		}
		quoted[i] = Quote(word)
	}
	return strings.Join(quoted, " ")
}

// Target is how a command reaches a cluster. Suggestions repeat it, because the default cluster may
// have a topic or user of the same name. Empty fields are omitted.
type Target struct {
	Server   string // --bootstrap-server
	Config   string // --command-config
	Registry string // --schema-registry
}

func (t Target) flags() (words []string) {
	for _, f := range [][]string{
		{"-b", weburl.Redact(t.Server)}, {"--command-config", t.Config}, {"--schema-registry", weburl.Redact(t.Registry)},
	} {
		if f[1] != "" {
			words = append(words, f...)
		}
	}
	return words
}

// Command returns the command line that runs weir with args on the target.
func (t Target) Command(args ...string) string {
	return Join(slices.Concat([]string{"weir"}, args, t.flags())...)
}

// clusterCommand matches the commands that brokers and libraries suggest for a running cluster.
var clusterCommand = lazyregexp.New(`\bweir (acls allow|branch (detach|status)|brokers|cluster (balance|scrub|status)|` +
	`configs|consume|topics( trim)?)\b`)

// Complete adds the target to the commands in a text whose author cannot know it, such as a broker.
// A text that already has the target is unchanged.
func (t Target) Complete(text string) string {
	flags := Join(t.flags()...)
	if strings.Contains(text, flags) {
		return text
	}
	return clusterCommand().ReplaceAllStringFunc(text, func(command string) string { return command + " " + flags })
}
