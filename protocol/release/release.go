package release

import (
	"bufio"
	"bytes"
	"compress/gzip"
	_ "embed"
	"fmt"
	"strconv"
	"strings"
)

// Release is a minor release of Kafka.
type Release struct {
	Name     string    // such as 2.8
	APIs     []API     // sorted by key
	Features []Feature // that brokers support
	Final    []Feature // with the levels of a new cluster
	// The settings of a broker and of a topic, sorted by name.
	BrokerSettings []Setting
	TopicSettings  []Setting
}

// API is an API key with its versions.
type API struct{ Key, Min, Max int16 }

// Feature is a feature with a range of levels.
type Feature struct {
	Name     string
	Min, Max int16
}

// Setting is a setting with its default.
type Setting struct {
	Name    string
	Type    int8 // as in DescribeConfigs; 0 before Kafka 2.6, which did not tell
	Default *string
}

//go:embed releases.txt.gz
var packed []byte

// Find returns a release by its name, such as 2.8. Numbers after the second are ignored.
func Find(name string) (*Release, error) {
	wanted := minor(name)
	var names []string
	var found *Release
	err := eachRelease(func(r *Release) {
		names = append(names, r.Name)
		if r.Name == wanted {
			found = r
		}
	})
	if err != nil {
		return nil, err
	}
	if found == nil {
		return nil, fmt.Errorf("%q is not a Kafka release that Weir supports: use one of %s", name,
			strings.Join(names, ", "))
	}
	return found, nil
}

// minor returns the name of a minor release without further numbers. Before Kafka 1.0, it has three
// numbers.
func minor(name string) string {
	parts := strings.Split(name, ".")
	n := 2
	if parts[0] == "0" && parts[min(1, len(parts)-1)] == "10" {
		n = 3
	}
	return strings.Join(parts[:min(n, len(parts))], ".")
}

func eachRelease(use func(*Release)) error {
	text, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return fmt.Errorf("the list of releases: %w", err)
	}
	var r *Release
	lines := bufio.NewScanner(text)
	for lines.Scan() {
		f := strings.SplitN(lines.Text(), " ", 4)
		if f[0] == "release" {
			if r != nil {
				use(r)
			}
			r = &Release{Name: f[1]}
			continue
		}
		r.add(f)
	}
	if r != nil {
		use(r)
	}
	return lines.Err()
}

// add adds a line of the file: "api KEY MIN MAX", "feature NAME MIN MAX", "final NAME MIN
// MAX", or "broker NAME TYPE
// DEFAULT" and "topic NAME TYPE DEFAULT", both without a default if that is null.
func (r *Release) add(f []string) {
	number := func(text string) int16 {
		n, _ := strconv.ParseInt(text, 10, 16) // the file is part of the program
		return int16(n)
	}
	switch f[0] {
	case "api":
		r.APIs = append(r.APIs, API{number(f[1]), number(f[2]), number(f[3])})
	case "feature":
		r.Features = append(r.Features, Feature{f[1], number(f[2]), number(f[3])})
	case "final":
		r.Final = append(r.Final, Feature{f[1], number(f[2]), number(f[3])})
	default:
		s := Setting{Name: f[1], Type: int8(number(f[2]))}
		if len(f) > 3 {
			s.Default = &f[3]
		}
		if f[0] == "broker" {
			r.BrokerSettings = append(r.BrokerSettings, s)
		} else {
			r.TopicSettings = append(r.TopicSettings, s)
		}
	}
}

// Versions returns the versions of an API key that the release serves.
func (r *Release) Versions(key int16) (least, most int16, ok bool) {
	for _, a := range r.APIs {
		if a.Key == key {
			return a.Min, a.Max, true
		}
	}
	return 0, 0, false
}
