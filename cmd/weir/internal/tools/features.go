package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// The kinds of an update in UpdateFeatures.
const (
	upgradeFeature int8 = iota + 1
	safeDowngrade
	unsafeDowngrade
)

// featuresTool is a run of kafka-features.
type featuresTool struct {
	Streams
	parser *flags.Parser
	*target
	node                  *flags.Argument
	upgrade, downgrade    featureChange
	disable               featureChange
	mapping, dependencies *flags.Argument
}

// featureChange has the arguments of a sub-command that changes features.
type featureChange struct{ metadata, release, features, unsafe, dryRun *flags.Argument }

func newFeaturesTool(s Streams) *featuresTool {
	p := flags.NewParser("kafka-features", "This tool manages the feature levels of a cluster.").ShowDefaults()
	t := &featuresTool{Streams: s, parser: p, target: newTarget(p, false)}
	t.node = p.Command("describe", "Show the levels of all features.").
		Option("--node-id").Integer().Help("The node to ask. Any node by default.")
	change := func(name, help string) featureChange {
		c := p.Command(name, help)
		f := featureChange{}
		if name != "disable" {
			f.metadata = c.Option("--metadata").Help("DEPRECATED -- The release whose metadata.version to " + name +
				" to, such as 3.3-IV3.")
			f.release = c.Option("--release-version").
				Help("The release whose levels all features get, such as 3.9-IV0. The command version-mapping " +
					"shows them.")
			f.features = c.Option("--feature").Append().
				Help("A feature and its new level, as feature=level. For example: `metadata.version=5`.")
		} else {
			f.features = c.Option("--feature").Append().Help("The feature to disable.")
		}
		if name != "upgrade" {
			f.unsafe = c.Option("--unsafe").Switch().Help("Do it even if metadata is permanently lost.")
		}
		f.dryRun = c.Option("--dry-run").Switch().Help("Check the change, but do not make it.")
		return f
	}
	t.upgrade = change("upgrade", "Raise the levels of features.")
	t.downgrade = change("downgrade", "Lower the levels of features.")
	t.disable = change("disable", "Disable features. This sets their levels to zero.")
	t.mapping = p.Command("version-mapping", "Show the feature levels of a release.").Option("--release-version").
		Help("The release. The oldest is " + oldestMetadata + "; the default is " + latestMetadataIV + ".")
	t.dependencies = p.Command("feature-dependencies", "Show what levels of features depend on.").Option("--feature").
		Append().Required().
		Help("A feature and a level, as feature=version. For example: `metadata.version=5`.")
	return t
}

func runFeatures(ctx context.Context, args []string, s Streams) int {
	t := newFeaturesTool(s)
	err := t.parser.Parse(args)
	offline := t.parser.Chosen() == "version-mapping" || t.parser.Chosen() == "feature-dependencies"
	if err == nil && !offline && flags.Count(t.servers, t.controllers) == 0 {
		err = t.parser.Fail("You must specify either --bootstrap-controller or --bootstrap-server.")
	}
	if t.parser.Helped(err, s.Out) {
		return 0
	}
	if err != nil {
		return s.ended(fmt.Errorf("Command line error: %w. Type --help for help.", err))
	}
	return s.ended(t.act(ctx))
}

func (t *featuresTool) act(ctx context.Context) error {
	switch t.parser.Chosen() {
	case "version-mapping":
		return printMapping(t.Streams, t.mapping.Text())
	case "feature-dependencies":
		return t.printAllDependencies()
	}
	c, err := t.open(t.Streams)
	if err != nil {
		return err
	}
	defer c.Close()
	switch t.parser.Chosen() {
	case "describe":
		return t.describe(ctx, c)
	case "upgrade":
		return t.change(ctx, c, "upgrade", &t.upgrade)
	case "downgrade":
		return t.change(ctx, c, "downgrade", &t.downgrade)
	}
	u := newUpdates(&t.disable, safeDowngrade)
	for _, name := range t.disable.features.Values() {
		if err := u.add(name, 0); err != nil {
			return err
		}
	}
	return t.update(ctx, c, "disable", u)
}

func (t *featuresTool) printAllDependencies() error {
	for _, text := range t.dependencies.Values() {
		name, level, err := readLevel(text)
		if err != nil {
			return err
		}
		err = printDependencies(t.Streams, name, level)
		if errors.Is(err, errNoLevel) {
			err = fmt.Errorf("No feature:%s with feature level %d", name, level)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// describe prints the features that a node supports, and their levels.
func (t *featuresTool) describe(ctx context.Context, c *client.Client) error {
	var answer kmsg.Response
	var err error
	req := kmsg.NewPtrApiVersionsRequest()
	switch {
	case !t.node.Given():
		answer, err = c.Manage(ctx, "describeFeatures", req)
	case t.node.Int() < 0:
		return fmt.Errorf("Invalid node id %d: must be non-negative.", t.node.Int())
	default:
		answer, err = c.CallNode(ctx, int32(t.node.Int()), "describeFeatures", req)
	}
	if err == nil {
		err = client.Failure(answer.(*kmsg.ApiVersionsResponse).ErrorCode, nil)
	}
	if err != nil {
		return client.Execution(err)
	}
	resp := answer.(*kmsg.ApiVersionsResponse)
	final := map[string]int16{}
	for _, f := range resp.FinalizedFeatures {
		final[f.Name] = f.MaxVersionLevel
	}
	epoch := "-"
	if resp.FinalizedFeaturesEpoch >= 0 {
		epoch = strconv.FormatInt(resp.FinalizedFeaturesEpoch, 10)
	}
	names := map[string]kmsg.ApiVersionsResponseSupportedFeature{}
	for _, f := range resp.SupportedFeatures {
		names[f.Name] = f
	}
	for _, name := range sortedKeys(names) {
		f := names[name]
		fmt.Fprintf(t.Out,
			"Feature: %-40s  SupportedMinVersion: %-15s  SupportedMaxVersion: %-15s  "+
				"FinalizedVersionLevel: %-15s  Epoch: %s\n",
			name, levelText(name, f.MinVersion), levelText(name, f.MaxVersion), levelText(name, final[name]), epoch)
	}
	return nil
}

// levelText prints a level: for metadata.version as the name of the release.
func levelText(name string, level int16) string {
	if name != metadataFeature {
		return strconv.Itoa(int(level))
	}
	if release, ok := metadataName(level); ok {
		return release
	}
	return fmt.Sprintf("UNKNOWN %d", level)
}

// featureUpdates are the new levels of features.
type featureUpdates struct {
	kind   int8
	dryRun bool
	names  []string
	levels map[string]int16
}

func newUpdates(f *featureChange, kind int8) *featureUpdates {
	if kind == safeDowngrade && f.unsafe.Given() {
		kind = unsafeDowngrade
	}
	return &featureUpdates{kind: kind, dryRun: f.dryRun.Given(), levels: map[string]int16{}}
}

// add checks an update as Kafka's client does.
func (u *featureUpdates) add(name string, level int16) error {
	switch {
	case level == 0 && u.kind == upgradeFeature:
		return errors.New("The upgradeType flag should be set to SAFE_DOWNGRADE or UNSAFE_DOWNGRADE when the " +
			"provided maxVersionLevel:0 is < 1.")
	case level < 0:
		return errors.New("Cannot specify a negative version level.")
	case slices.Contains(u.names, name):
		return fmt.Errorf("Feature %s was specified more than once.", name)
	}
	u.names = append(u.names, name)
	u.levels[name] = level
	return nil
}

// change reads the new levels of upgrade or downgrade.
func (t *featuresTool) change(ctx context.Context, c *client.Client, verb string, f *featureChange) error {
	kind := safeDowngrade
	if verb == "upgrade" {
		kind = upgradeFeature
	}
	u := newUpdates(f, kind)
	if f.release.Given() {
		if f.metadata.Given() || f.features.Given() {
			return errors.New("Can not specify `release-version` with other feature flags.")
		}
		v, err := metadataOf(f.release.Text(), true)
		if err != nil {
			return err
		}
		u.names, u.levels[metadataFeature] = append(u.names, metadataFeature), v.level
		for _, known := range knownFeatures {
			if level := known.level(v.level); level > 0 || kind != upgradeFeature {
				u.names, u.levels[known.name] = append(u.names, known.name), level
			}
		}
		return t.update(ctx, c, verb, u)
	}
	if f.metadata.Given() {
		t.printLine(" `metadata` flag is deprecated and may be removed in a future release.")
		v, err := metadataOf(f.metadata.Text(), true)
		if err != nil {
			return err
		}
		u.names, u.levels[metadataFeature] = append(u.names, metadataFeature), v.level
	}
	for _, text := range f.features.Values() {
		name, level, err := readLevel(text)
		if err == nil {
			err = u.add(name, level)
		}
		if err != nil {
			return err
		}
	}
	return t.update(ctx, c, verb, u)
}

// update sends the new levels, and prints the result for each feature.
func (t *featuresTool) update(ctx context.Context, c *client.Client, verb string, u *featureUpdates) error {
	if len(u.names) == 0 {
		return fmt.Errorf("You must specify at least one feature to %s", verb)
	}
	failures := t.send(ctx, c, u)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	slices.Sort(u.names)
	failed := 0
	for _, name := range u.names {
		what := fmt.Sprintf("%s %s to %d", verb, name, u.levels[name])
		done := fmt.Sprintf("%sd to %d.", verb, u.levels[name])
		if verb == "disable" {
			what = "disable " + name
			done = "disabled."
		}
		not, did := "Could not ", " was "
		if u.dryRun {
			not = "Can not "
			did = " can be "
		}
		if err := failures[name]; err != nil {
			failed++
			fmt.Fprintf(t.Out, "%s%s. %s\n", not, what, err)
		} else {
			fmt.Fprintf(t.Out, "%s%s%s\n", name, did, done)
		}
	}
	if failed > 0 {
		return fmt.Errorf("%d out of %d operation(s) failed.", failed, len(u.names))
	}
	return nil
}

// send returns the error of each feature that was not changed.
func (t *featuresTool) send(ctx context.Context, c *client.Client, u *featureUpdates) map[string]error {
	req := kmsg.NewPtrUpdateFeaturesRequest()
	req.ValidateOnly = u.dryRun
	for _, name := range u.names {
		f := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		f.Feature = name
		f.MaxVersionLevel = u.levels[name]
		f.UpgradeType = u.kind
		f.AllowDowngrade = u.kind != upgradeFeature
		req.FeatureUpdates = append(req.FeatureUpdates, f)
	}
	failures := map[string]error{}
	answer, err := c.Manage(ctx, "updateFeatures", req)
	if err == nil {
		resp := answer.(*kmsg.UpdateFeaturesResponse)
		err = client.Failure(resp.ErrorCode, resp.ErrorMessage)
		for _, r := range resp.Results {
			failures[r.Feature] = client.Failure(r.ErrorCode, r.ErrorMessage)
		}
	}
	if err != nil {
		for _, name := range u.names {
			failures[name] = err
		}
	}
	return failures
}
