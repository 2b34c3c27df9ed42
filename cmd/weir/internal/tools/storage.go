package tools

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"uuid"

	"weir/client"
	"weir/cmd/weir/internal/container"
	"weir/cmd/weir/internal/tools/flags"
	"weir/config"
	"weir/internal/sys/direntry"
	"weir/internal/sys/syserr"
	"weir/protocol"
)

// storageTool is a run of kafka-storage.
type storageTool struct {
	Streams
	parser                                             *flags.Parser
	infoConfig, config, cluster, release, feature      *flags.Argument
	scram, ignore, standalone, noControllers, founders *flags.Argument
	mapping, dependencies                              *flags.Argument

	id string // of the cluster
}

func newStorageTool(s Streams) *storageTool {
	p := flags.NewParser("kafka-storage", "The Kafka storage tool.").FromFiles()
	t := &storageTool{Streams: s, parser: p}
	releases := "The oldest is " + oldestMetadata + ", the default is " + latestMetadataIV + "."
	config := func(parser *flags.Parser) *flags.Argument {
		return parser.Option("--config", "-c").Required().Help("The properties file of the server.")
	}
	t.infoConfig = config(p.Command("info", "Show which node the log directories belong to."))
	f := p.Command("format", "Prepare the log directories before the first start of the server.")
	t.config = config(f)
	t.cluster = f.Option("--cluster-id", "-t").Required().Help("The id of the cluster.")
	t.scram = f.Option("--add-scram", "-S").Append().
		Help("A SCRAM credential that the new cluster has from the beginning, for example\n" +
			"'SCRAM-SHA-256=[name=alice,password=alice-secret]'\n" +
			"'SCRAM-SHA-512=[name=alice,iterations=8192,salt=\"N3E=\",saltedpassword=\"YCE=\"]'")
	t.ignore = f.Option("--ignore-formatted", "-g").Switch().
		Help("Leave formatted directories as they are, instead of failing.")
	t.release = f.Option("--release-version", "-r").
		Help("The release whose feature levels the new cluster begins with. " + releases)
	t.feature = f.Option("--feature", "-f").Append().
		Help("The level of a feature that the new cluster begins with, as feature=level.")
	g := f.OneOf(false)
	t.standalone = g.Option("--standalone", "-s").Switch().
		Help("Make this controller the only voter of a new quorum. controller.quorum.voters must not be set.")
	t.noControllers = g.Option("--no-initial-controllers", "-N").Switch().
		Help("Leave the voters open. controller.quorum.voters must not be set.")
	t.founders = g.Option("--initial-controllers", "-I").
		Help("The voters of the new quorum, as id@host:port:directory,... " +
			"with the same value on all nodes. controller.quorum.voters must not be set.")
	t.mapping = p.Command("version-mapping", "Show the feature levels of a release.").Option("--release-version",
		"-r").Help("The release. " + releases)
	t.dependencies = p.Command("feature-dependencies", "Show what levels of features depend on.").Option("--feature",
		"-f").Append().Required().
		Help("The feature and its level, as feature=version.")
	p.Command("random-uuid", "Print a random UUID, for example for --cluster-id.")
	return t
}

func runStorage(_ context.Context, args []string, s Streams) int {
	t := newStorageTool(s)
	if code, done := t.parser.Run(args, s.Out, s.Err); done {
		return code
	}
	err := t.act()
	if code, ok := err.(problems); ok {
		return min(int(code), 1)
	}
	if err != nil {
		fmt.Fprintln(s.Err, client.Java(err))
		return 1
	}
	return 0
}

func (t *storageTool) act() error {
	switch t.parser.Chosen() {
	case "info":
		settings, err := brokerSettings(t.infoConfig.Text())
		if err != nil {
			return err
		}
		return t.info(directories(settings))
	case "format":
		return t.format()
	case "version-mapping":
		return printMapping(t.Streams, t.mapping.Text())
	case "feature-dependencies":
		return t.printAllDependencies()
	}
	_, err := fmt.Fprintln(t.Out, randomID())
	return err
}

// randomID returns an id that does not begin with a hyphen, so that it can be an argument.
func randomID() protocol.UUID {
	for {
		if id := protocol.UUID(uuid.NewV4()); !strings.HasPrefix(id.String(), "-") {
			return id
		}
	}
}

// brokerSettings returns the settings that a broker with this properties file will have. In the
// container image, the file is usually empty, and most settings come from the environment.
func brokerSettings(path string) (*config.Static, error) {
	p, err := client.Load(path)
	if err != nil {
		return nil, err
	}
	sets := make([]string, 0, len(p))
	for _, name := range sortedKeys(p) {
		sets = append(sets, name+"="+p[name])
	}
	source, err := config.FromSets(sets)
	if err != nil {
		return nil, err
	}
	sources := []config.Source{source}
	if environ := os.Environ(); container.IsContainer(environ) {
		if sources, err = container.Sources(environ, source, config.Source{}); err != nil {
			return nil, err
		}
	}
	settings, _, err := config.Resolve(sources...)
	var bad *config.BadValue
	if errors.As(err, &bad) && bad.Origin == "--set" {
		bad.Origin = path
	}
	return settings, err
}

// directories returns log.dirs and metadata.log.dir, sorted.
func directories(s *config.Static) []string {
	all := append(slices.Clone(s.LogDirs()), s.MetadataLogDir())
	slices.Sort(all)
	return slices.Compact(all)
}

// problems is the number of problems that info has printed.
type problems int

func (problems) Error() string { return "there are problems" }

// info shows the meta.properties of the directories.
func (t *storageTool) info(dirs []string) error {
	var found, bad []string
	var first client.Properties
	for _, dir := range dirs {
		stat, err := os.Stat(dir)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			bad = append(bad, dir+" does not exist")
			continue
		case err != nil:
			bad = append(bad, syserr.ExplainDenied(err).Error())
			continue
		case !stat.IsDir():
			bad = append(bad, dir+" is not a directory")
			continue
		}
		found = append(found, dir)
		name := filepath.Join(dir, direntry.MetaProperties)
		if _, err := os.Stat(name); errors.Is(err, fs.ErrNotExist) {
			bad = append(bad, dir+" is not formatted.")
			continue
		}
		p, err := client.Load(name)
		switch {
		case err != nil:
			bad = append(bad, "Error loading "+name+": "+err.Error())
		case first == nil:
			first = p
		case p["cluster.id"] != first["cluster.id"]:
			bad = append(bad, "Mismatched cluster IDs between storage directories.")
		case p["node.id"] != first["node.id"]:
			bad = append(bad, "Mismatched node IDs between storage directories.")
		}
	}
	printList(t.Streams, "Found log director", found, "y:", "ies:")
	if first != nil {
		var pairs []string
		for _, name := range sortedKeys(first) {
			pairs = append(pairs, name+"="+first[name])
		}
		fmt.Fprintf(t.Out, "Found metadata: {%s}\n\n", strings.Join(pairs, ", "))
	}
	printList(t.Streams, "Found problem", bad, ":", "s:")
	if len(bad) > 0 {
		return problems(len(bad))
	}
	return nil
}

func printList(s Streams, title string, lines []string, singularName, several string) {
	switch len(lines) {
	case 0:
		return
	case 1:
		fmt.Fprintln(s.Out, title+singularName)
	default:
		fmt.Fprintln(s.Out, title+several)
	}
	for _, line := range lines {
		fmt.Fprintln(s.Out, "  "+line)
	}
	fmt.Fprintln(s.Out)
}

func (t *storageTool) printAllDependencies() error {
	for _, text := range t.dependencies.Values() {
		name, value, ok := strings.Cut(text, "=")
		if !ok {
			return fmt.Errorf("Invalid feature format: %s. Expected format: 'feature=version' (e.g. 'group.version=1')",
				text)
		}
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		level, err := strconv.ParseInt(value, 10, 16)
		if err != nil {
			return fmt.Errorf("Invalid version format: %s for feature %s", value, name)
		}
		err = printDependencies(t.Streams, name, int16(level))
		if errors.Is(err, errNoLevel) {
			err = fmt.Errorf("Feature level %d is not supported for feature %s", level, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// featureLevels returns the levels that a new cluster begins with, by name.
func (t *storageTool) featureLevels(dynamic bool) (map[string]int16, error) {
	chosen := map[string]int16{}
	for _, text := range t.feature.Values() {
		name, level, err := readLevel(text)
		if err != nil {
			return nil, err
		}
		chosen[name] = level
	}
	version, err := t.metadataLevel(chosen)
	if err != nil {
		return nil, err
	}
	for name := range maps.Keys(chosen) {
		if name != metadataFeature && findFeature(name) == nil {
			names := []string{}
			for _, f := range knownFeatures {
				names = append(names, f.name)
			}
			slices.Sort(names)
			return nil, fmt.Errorf("Unsupported feature: %s. Supported features are: %s",
				name, strings.Join(names, ", "))
		}
	}
	levels := map[string]int16{metadataFeature: version}
	for _, f := range knownFeatures {
		level, given := chosen[f.name]
		if !given {
			levels[f.name] = served(f.name, f.level(version))
			continue
		}
		if err := checkLevel(&f, level, version); err != nil {
			return nil, err
		}
		levels[f.name] = level
	}
	return levels, checkKRaft(chosen, dynamic)
}

// metadataLevel returns the level of metadata.version, by --release-version or --feature.
func (t *storageTool) metadataLevel(chosen map[string]int16) (int16, error) {
	level, given := chosen[metadataFeature]
	switch {
	case given && t.release.Given():
		return 0, errors.New("Use --release-version instead of --feature metadata.version=X to avoid ambiguity.")
	case given:
		name, ok := metadataName(level)
		switch {
		case !ok:
			return 0, illegal("No MetadataVersion with feature level %d. Valid feature levels are from %d to %d.",
				level, metadataVersions[0].level, metadataVersions[len(metadataVersions)-1].level)
		case level > latestMetadata:
			return 0, fmt.Errorf("metadata.version %s is not yet stable.", name)
		}
		return level, nil
	case t.release.Given():
		v, err := metadataOf(t.release.Text(), false)
		return v.level, err
	}
	return latestMetadata, nil
}

// illegal returns an error that the tool prints with the class of Java's exception.
func illegal(format string, a ...any) error {
	return javaError("java.lang.IllegalArgumentException", fmt.Sprintf(format, a...))
}
