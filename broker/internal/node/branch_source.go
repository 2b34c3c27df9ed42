package node

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"weir/broker/internal/remote/branch"
	"weir/broker/internal/remote/source"
	"weir/config"
	"weir/internal/text/cmdline"
	"weir/internal/text/remedy"
	"weir/security/connect"
	"weir/wal/vfs"
)

// branchSource is the cluster whose topics a branch shows, and what the settings say about it.
type branchSource struct {
	settings *config.Static
	name     string // the addresses
	client   *source.Client
	run      *run
}

// connectToSource returns the source of a branch. It opens no connection yet. point is nil if the
// branch is new. Without the setting, the branch keeps its source.
func (st *storage) connectToSource(point *branch.Point) (*branchSource, error) {
	s := &branchSource{settings: st.settings, name: strings.Join(config.SplitList(st.settings.String("branch")), ","), run: st.run}
	if s.name == "" {
		s.name = strings.Join(point.Source, ",")
	}
	var err error
	s.client, err = newSourceClient(st.settings, source.Config{
		Seeds:    config.SplitList(s.name),
		ClientID: "weir-branch",
		Dial:     st.cfg.Dial,
	}, func(text string) { st.run.log.Warn(text) })
	return s, err
}

// newSourceClient returns a client for another cluster, which logs in with the settings in
// branch.command.config. c.Dial opens its connections.
func newSourceClient(settings *config.Static, c source.Config, warn func(string)) (*source.Client, error) {
	file := settings.String("branch.command.config")
	p, err := connect.File{Path: file, Server: strings.Join(c.Seeds, ","), Warn: warn}.Load()
	if err != nil {
		return nil, fmt.Errorf("branch.command.config: %w", err)
	}
	if c.Dial, err = connect.New(p.Lookup, c.Dial); err != nil {
		return nil, fmt.Errorf("branch.command.config=%s: %w", file, err)
	}
	return source.New(c), nil
}

// replacePoint begins a branch in a data directory that has no topics yet.
func (s *branchSource) replacePoint(ctx context.Context, dir string) (*branch.Point, error) {
	p, err := s.readPoint(ctx)
	if err != nil {
		return nil, err
	}
	return p, vfs.Direct(s.run.cfg.FS, vfs.Op{Kind: vfs.Create, Path: dir}, func() error {
		if err := branch.Discard(dir); err != nil {
			return err
		}
		return p.Save(dir)
	})
}

// readPoint reads from the source what the branch shows.
func (s *branchSource) readPoint(ctx context.Context) (*branch.Point, error) {
	o := branch.Options{Logger: s.run.log}
	if text := s.settings.String(config.BranchTopics); text != "" {
		pattern, err := config.TopicPattern(text)
		if err != nil {
			return nil, fmt.Errorf("branch.topics=%s: %w", text, err)
		}
		o.Topics = pattern
	}
	at, err := s.moment()
	if err != nil {
		return nil, err
	}
	o.At = at
	s.run.log.Info("reading the topics of the source cluster", "source", s.name)
	p, err := branch.ReadPoint(ctx, s.client, o)
	if err != nil {
		return nil, s.explain(err)
	}
	if len(p.Topics) == 0 && o.Topics != nil {
		return nil, s.nothingMatches(ctx)
	}
	p.Source = config.SplitList(s.name)
	p.Pattern = s.settings.String(config.BranchTopics)
	return p, nil
}

// explain returns the error if the source cannot be read. Many causes have the same symptom, such
// as a closed connection, and the doctor tells them apart.
func (s *branchSource) explain(err error) error {
	doctor := cmdline.Target{Config: s.settings.String("branch.command.config")}.Command("doctor", s.name)
	return fmt.Errorf("cannot read the topics of %s: %w; to find out why, run: %s", s.name, err, doctor)
}

// moment returns the time in branch.at, or the zero value. A duration stands for the time that long
// ago.
func (s *branchSource) moment() (time.Time, error) {
	text := s.settings.String("branch.at")
	if text == "" {
		return time.Time{}, nil
	}
	at, _, _ := config.ParseMoment(text, s.run.cfg.Now().Local()) // checked with the configs
	if at.After(s.run.cfg.Now()) {
		return at, fmt.Errorf("branch.at=%s: %s is in the future", text, at.Format(momentLayout))
	}
	return at, nil
}

// nothingMatches returns the error for an expression that no topic matches. It names some topics.
func (s *branchSource) nothingMatches(ctx context.Context) error {
	text := fmt.Sprintf("branch.topics=%s: no topic of %s matches",
		s.settings.String(config.BranchTopics), s.name)
	cluster, err := s.client.ReadCluster(ctx)
	if err != nil || len(cluster.Topics) == 0 {
		return errors.New(text)
	}
	var names []string
	for i := range cluster.Topics {
		if t := &cluster.Topics[i]; !t.Internal && len(names) < 5 {
			names = append(names, t.Name)
		}
	}
	return fmt.Errorf("%s: it has %s", text, strings.Join(names, ", "))
}

// checkPoint returns an error if the settings ask for another branch than the one in the data
// directory. The source may have another address now.
func (s *branchSource) checkPoint(ctx context.Context, p *branch.Point, dir string) error {
	other := func(setting, value string) error {
		return remedy.With(fmt.Errorf("%s=%s: %s contains a branch of %s as of %s: set log.dirs to an empty directory "+
			"for a new branch", setting, value, dir, strings.Join(p.Source, ","), momentOf(p)),
			remedy.FollowMessage, remedy.StartEmpty)
	}
	// A duration or a time of today counted from the first start, which nobody remembers.
	at, isFixed, _ := config.ParseMoment(s.settings.String("branch.at"), s.run.cfg.Now().Local())
	if isFixed && at.UnixMilli() != p.AtMs {
		return other("branch.at", s.settings.String("branch.at"))
	}
	if pattern := s.settings.String(config.BranchTopics); pattern != "" && pattern != p.Pattern {
		return other(config.BranchTopics, pattern)
	}
	if s.name == strings.Join(p.Source, ",") {
		return nil
	}
	cluster, err := s.client.ReadCluster(ctx)
	if err != nil {
		return s.explain(err)
	}
	if cluster.ID != p.ClusterID {
		return other("branch", s.name)
	}
	return nil
}
