package commands

import (
	"regexp"
	"strings"
)

// commandLine returns a command for an error's advice. It specifies the cluster, because the default
// one may have a topic or user of the same name.
func (s *Session) commandLine(args ...string) string {
	words := append(append([]string{"weir"}, args...), "-b", s.Server)
	if s.Options.Config != "" {
		words = append(words, "--command-config", s.Options.Config)
	}
	isPlain := regexp.MustCompile(`^[\w.,:/=@-]+$`).MatchString
	for i, word := range words {
		if !isPlain(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
