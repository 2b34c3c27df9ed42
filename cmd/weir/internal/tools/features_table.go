package tools

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/controller"
)

// metadataVersion is a level of the feature metadata.version.
type metadataVersion struct {
	level int16
	name  string
}

// metadataVersions are the levels that Kafka 4.4 knows. The last one is not released yet.
var metadataVersions = []metadataVersion{
	{7, "3.3-IV3"}, {8, "3.4-IV0"}, {9, "3.5-IV0"}, {10, "3.5-IV1"}, {11, "3.5-IV2"}, {12, "3.6-IV0"}, {13, "3.6-IV1"},
	{14, "3.6-IV2"},
	{15, "3.7-IV0"}, {16, "3.7-IV1"}, {17, "3.7-IV2"}, {18, "3.7-IV3"}, {19, "3.7-IV4"}, {20, "3.8-IV0"},
	{21, "3.9-IV0"},
	{22, "4.0-IV0"}, {23, "4.0-IV1"}, {24, "4.0-IV2"}, {25, "4.0-IV3"}, {26, "4.1-IV0"}, {27, "4.1-IV1"},
	{28, "4.2-IV0"}, {29, "4.2-IV1"},
	{30, "4.3-IV0"}, {31, "4.4-IV0"}, {32, "4.4-IV1"}, {33, "4.4-IV2"}, {34, "4.5-IV0"},
}

const (
	metadataFeature  = "metadata.version"
	latestMetadata   = 33 // of a release
	scramSince       = 11 // the first metadata.version with SCRAM credentials
	oldestMetadata   = "3.3-IV3"
	latestMetadataIV = "4.4-IV2"
)

// LatestRelease is the release with whose levels kafka-features raises all features.
const LatestRelease = "4.4"

// feature is a feature other than metadata.version. since[i] is the metadata.version from which new
// clusters have level i+1.
type feature struct {
	name  string
	since []int16
}

// knownFeatures are in the order in which Kafka's tools print them.
var knownFeatures = []feature{
	{"kraft.version", []int16{21}},
	{"transaction.version", []int16{24, 24}},
	{"group.version", []int16{22}},
	{"eligible.leader.replicas.version", []int16{26}},
	{"share.version", []int16{28, 31}},
	{"streams.version", []int16{29}},
}

// level returns the level that clusters of a metadata.version begin with.
func (f *feature) level(metadata int16) int16 {
	var level int16
	for i, since := range f.since {
		if since > metadata {
			break
		}
		level = int16(i + 1)
	}
	return level
}

// needs returns the metadata.version that a level depends on, 0 for none.
func (f *feature) needs(level int16) int16 { return controller.NeededMetadata(f.name, level) }

func findFeature(name string) *feature {
	for i := range knownFeatures {
		if knownFeatures[i].name == name {
			return &knownFeatures[i]
		}
	}
	return nil
}

// metadataOf returns the metadata.version of a release such as 4.0, 4.0.1 or 4.0-IV3. A release
// without -IV stands for its last version.
func metadataOf(release string, unstable bool) (metadataVersion, error) {
	all := metadataVersions
	if !unstable {
		all = all[:len(all)-1]
	}
	key := release
	if parts := strings.Split(release, "."); len(parts) > 2 {
		key = parts[0] + "." + parts[1]
	}
	names := make([]string, len(all))
	for i, v := range all {
		names[i] = v.name
	}
	for _, v := range slices.Backward(all) {
		if short, _, _ := strings.Cut(v.name, "-"); v.name == key || short == key && v.level <= latestMetadata {
			return v, nil
		}
	}
	return metadataVersion{}, fmt.Errorf("Unknown metadata.version '%s'. Supported metadata.version are: %s",
		release, strings.Join(names, ", "))
}

// metadataName returns the name of a level of metadata.version.
func metadataName(level int16) (string, bool) {
	for _, v := range metadataVersions {
		if v.level == level {
			return v.name, true
		}
	}
	return "", false
}

// readLevel reads name=level.
func readLevel(text string) (name string, level int16, err error) {
	name, value, ok := strings.Cut(text, "=")
	name, value = strings.TrimSpace(name), strings.TrimSpace(value)
	if !ok {
		return "", 0, javaError("java.lang.RuntimeException",
			fmt.Sprintf("Can't parse feature=level string %s: equals sign not found.", text))
	}
	n, err := strconv.ParseInt(value, 10, 16)
	if err != nil {
		return "", 0, javaError("java.lang.RuntimeException",
			fmt.Sprintf("Can't parse feature=level string %s: unable to parse %s as a short.", text, value))
	}
	return name, int16(n), nil
}

// printMapping prints the features of a release: kafka-storage and kafka-features version-mapping.
func printMapping(s Streams, release string) error {
	if release == "" {
		release = latestMetadataIV
	}
	v, err := metadataOf(release, true)
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Out, "%s=%d (%s)\n", metadataFeature, v.level, release)
	for _, f := range knownFeatures {
		fmt.Fprintf(s.Out, "%s=%d\n", f.name, f.level(v.level))
	}
	return nil
}

// printDependencies prints what a level of a feature depends on.
func printDependencies(s Streams, name string, level int16) error {
	if name == metadataFeature {
		version, ok := metadataName(level)
		if !ok {
			return fmt.Errorf("Unknown metadata.version %d", level)
		}
		fmt.Fprintf(s.Out, "%s=%d (%s) has no dependencies.\n", name, level, version)
		return nil
	}
	f := findFeature(name)
	switch {
	case f == nil:
		return fmt.Errorf("Unknown feature: %s", name)
	case level < 0 || int(level) > len(f.since):
		return errNoLevel
	case f.needs(level) == 0:
		fmt.Fprintf(s.Out, "%s=%d has no dependencies.\n", name, level)
	default:
		version, _ := metadataName(f.needs(level))
		fmt.Fprintf(s.Out, "%s=%d requires:\n    %s=%d (%s)\n", name, level, metadataFeature, f.needs(level), version)
	}
	return nil
}

// errNoLevel reports a level that a feature does not have. The tools have different messages for
// it.
var errNoLevel = errors.New("no such level")
