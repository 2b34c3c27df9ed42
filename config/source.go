package config

import (
	"fmt"
	"runtime"
	"strings"

	"github.com/magiconair/properties"

	"weir/internal/text/textfile"
)

// Source is the settings of one place: a file, the environment or the flags. The zero Source is
// empty.
type Source struct {
	Values map[string]string // the raw contents of a properties file, read-only

	entries []entry
	strays  []entry // variables that begin with WEIR_ and set nothing
	kind    sourceKind
	warning Warning
}

// WithWarning returns the source with a warning that Resolve passes on, unless its text is empty.
func (s Source) WithWarning(w Warning) Source {
	s.warning = w
	return s
}

type sourceKind int8

const (
	kindFile sourceKind = iota
	kindEnv
	kindFlag
)

type entry struct {
	key, value string
	origin     string // "--set", or the name of a file or variable
	written    string // the key that the user wrote, if it is another name of key
}

// FromProperties parses a Java properties file in any encoding that textfile.Properties supports.
// It does not expand placeholders such as ${HOME}. Error messages use name for the file.
func FromProperties(name string, contents []byte) (Source, error) {
	decoded, err := textfile.Properties(contents)
	if err != nil {
		return Source{}, fmt.Errorf("%s: %w", name, err)
	}
	if runtime.GOOS == "windows" {
		if err := checkBackslashes(decoded); err != nil {
			return Source{}, fmt.Errorf("%s: %w", name, err)
		}
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	// The loader does not join lines that end in a backslash and a carriage return, and refuses a
	// backslash at the end of the file. Java accepts both.
	p, err := loader.LoadBytes([]byte(strings.ReplaceAll(decoded, "\r\n", "\n") + "\n"))
	if err != nil {
		return Source{}, fmt.Errorf("%s: %w", name, err)
	}
	s := Source{kind: kindFile, Values: p.Map()}
	for _, key := range p.Keys() {
		value, _ := p.Get(key)
		s.entries = append(s.entries, entry{key: key, value: value, origin: name})
	}
	return s, nil
}

// FromMap returns settings that are neither in a file nor given by the user. Error messages name
// origin as their place.
func FromMap(origin string, values map[string]string) Source {
	s := Source{kind: kindFile}
	for key, value := range values {
		s.entries = append(s.entries, entry{key: key, value: value, origin: origin})
	}
	return s
}

// Empty reports whether the source has no settings.
func (s Source) Empty() bool { return len(s.entries) == 0 }

// Lookup returns the value of a key in this source, and whether the source sets the key.
func (s Source) Lookup(key string) (string, bool) {
	if e := s.lastEntry(key); e != nil {
		return e.value, true
	}
	return "", false
}

// FromSets parses key=value pairs, the values of --set. If a key is repeated, its last value wins.
func FromSets(sets []string) (Source, error) {
	s := Source{kind: kindFlag}
	for _, set := range sets {
		key, value, ok := strings.Cut(set, "=")
		key = strings.TrimSpace(key)
		if !ok || key == "" {
			if end := strings.IndexAny(set, ":= "); end >= 0 {
				set = set[:end+1] + Redact(set[:end], set[end+1:])
			}
			return Source{}, fmt.Errorf("--set %s: must be key=value", set)
		}
		s.entries = append(s.entries, entry{key: key, value: value, origin: "--set"})
	}
	return s, nil
}
