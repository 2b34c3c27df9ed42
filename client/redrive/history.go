package redrive

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
)

// history is the progress in the source's other groups.
//
// Earlier releases kept a legacy group for each filter. It says which offsets the filter has examined,
// but has only a hash of the filter. A run with the same filter finds the records that were sent by
// applying it again, and imports them into its own progress. To any other run, each examined record is
// uncertain until then. If the comparison has changed for a record, the import never completes.
type history struct {
	listed       []string // the source's groups that exist
	unidentified []string // those whose hash is not that of a destination, with this run's filter or none
	fetched      map[string]committed
}

// legacyProgress is the progress of a legacy group in one partition.
type legacyProgress struct {
	*progress
	group string
}

// digest changes if an earlier release continues with the group.
func (l legacyProgress) digest() digest {
	sum := sha256.Sum256(appendRanges([]byte(l.group), l.unsent))
	return digest(sum[:])
}

// route is what other groups know about the runs with one value of Options.To, in one partition.
type route struct {
	current    *progress
	sameFilter legacyProgress
}

// loadHistory finds the legacy groups. The others need no listing, because their ids can be derived.
func (r *run) loadHistory(ctx context.Context) error {
	groups, err := r.client.ListGroups(ctx, nil, nil)
	if offline, _ := r.client.OfflineCoordinators(ctx); err == nil && len(offline) > 0 {
		err = fmt.Errorf("partition %d of __consumer_offsets is offline: it has %w", slices.Min(offline), client.ErrNoLeader)
	}
	if err != nil {
		return fmt.Errorf("cannot list the groups that say what was sent: %w; try again when all brokers are available", err)
	}
	own := r.result.Group
	prefix := own[:strings.LastIndexByte(own, '-')+1]
	for _, g := range groups {
		if hash, ok := strings.CutPrefix(g.ID, prefix); ok && len(g.ID) == len(own) && !strings.Contains(hash, "-") {
			r.history.listed = append(r.history.listed, g.ID)
		}
	}
	slices.Sort(r.history.listed)
	r.history.unidentified = slices.Clone(r.history.listed)
	if r.identify(""); r.To != "" {
		r.identify(r.To)
	}
	if len(r.history.unidentified) > 0 {
		topics, err := kadm.NewClient(r.client.Client).ListTopics(ctx)
		if err != nil {
			return fmt.Errorf("cannot list the topics that earlier runs may have sent to: %w", err)
		}
		for name := range topics {
			r.identify(name)
		}
	}
	return nil
}

func (r *run) identify(to string) {
	current, sameFilter := r.groupsOf(to)
	r.history.unidentified = slices.DeleteFunc(r.history.unidentified, func(g string) bool { return g == current || g == sameFilter })
}

// groupsOf returns the same group twice if the run has no filter.
func (r *run) groupsOf(to string) (current, sameFilter string) {
	return groupOf(&Options{Source: r.Source, To: to}), groupOf(&Options{Source: r.Source, To: to, Where: r.Where})
}

// progressOf returns the progress of a group, which need not exist.
func (p *partition) progressOf(ctx context.Context, group string) (_ *progress, err error) {
	c := p.history.fetched[group]
	if c == nil {
		if c, err = p.committedOf(ctx, group); err != nil {
			return nil, err
		}
		if len(p.history.fetched) == maxTopics {
			clear(p.history.fetched)
		}
		p.history.fetched[group] = c
	}
	found, err := c.progress(p.source, p.id, p.bounds.End)
	switch {
	case errors.Is(err, errOtherTopic):
		return noProgress(), nil
	case err != nil:
		return nil, fmt.Errorf("%w: cannot use group %s in partition %d: %w", ErrUncertain, group, p.id, err)
	}
	return found, nil
}

// findUncertain collects the legacy progress that this run cannot interpret, and no run has imported.
func (p *partition) findUncertain(ctx context.Context) error {
	for _, group := range p.history.listed {
		found, err := p.progressOf(ctx, group)
		isUnidentified := slices.Contains(p.history.unidentified, group)
		switch {
		case errors.Is(err, ErrUncertain) && !isUnidentified:
			continue // it matters only if routeOf needs it
		case err != nil:
			return err
		case isUnidentified && !found.isCurrent:
			p.uncertain = append(p.uncertain, legacyProgress{found, group})
		case p.Where != nil && !found.isCurrent:
			p.repeated = append(p.repeated, legacyProgress{found, group})
		}
		p.imported = append(p.imported, found.imported...)
	}
	p.uncertain, p.repeated = slices.DeleteFunc(p.uncertain, p.isImported), slices.DeleteFunc(p.repeated, p.isImported)
	return nil
}

func (p *partition) isImported(l legacyProgress) bool { return slices.Contains(p.imported, l.digest()) }

func (p *partition) routeOf(ctx context.Context, to string) (r route, err error) {
	if r, ok := p.routes[to]; ok {
		return r, nil
	}
	current, sameFilter := p.groupsOf(to)
	r = route{noProgress(), legacyProgress{noProgress(), sameFilter}}
	if to != p.To {
		if r.current, err = p.progressOf(ctx, current); err != nil {
			return r, err
		}
	}
	if p.Where != nil {
		if r.sameFilter.progress, err = p.progressOf(ctx, sameFilter); err != nil {
			return r, err
		}
		if p.isImported(r.sameFilter) {
			r.sameFilter.progress = noProgress()
		}
	}
	if len(p.routes) == maxTopics {
		clear(p.routes)
	}
	p.routes[to] = r
	return r, nil
}

// recall reports whether a run with another value of To has sent a dead letter to the same topic, and
// returns the group of an earlier release that has done so if the letter matches the filter, or "".
func (p *partition) recall(ctx context.Context, offset int64, from origin) (wasSent bool, examiner string, err error) {
	if p.Again {
		return false, "", nil
	}
	all := []string{p.To}
	if from.topic != "" && (p.To == "" || p.To == from.topic) {
		all = []string{"", from.topic}
	}
	for _, to := range all {
		r, err := p.routeOf(ctx, to)
		if err != nil {
			return false, "", err
		}
		if wasSent = wasSent || r.current.handled(offset); r.sameFilter.handled(offset) {
			examiner = r.sameFilter.group
		}
	}
	return wasSent, examiner, nil
}

// needsImport reports whether this command has a legacy group that no run has imported. It leaves an
// error to completeImport.
func (p *partition) needsImport(ctx context.Context) bool {
	if p.Again {
		return false
	}
	r, err := p.routeOf(ctx, p.To)
	return err == nil && !r.sameFilter.isCurrent
}

// convert imports the legacy group of a command that another legacy group has stopped. If both filters
// have unsent records that the other has examined, each would otherwise wait for the other's import.
func (r *run) convert(ctx context.Context, all []*partition) error {
	before := r.result
	defer func() { before.Notes = r.result.Notes; r.result = before }()
	r.onlyConverts, r.Progress = true, nil
	for _, p := range all {
		if err := p.redrive(ctx); err != nil {
			return err
		}
	}
	if len(r.skipped) == 0 && !slices.ContainsFunc(all, func(p *partition) bool { return p.isImportIncomplete }) {
		r.note("No records were sent, but the progress that an earlier release has stored for this filter is now converted.")
	}
	return nil
}

// errChanged is why a record stays uncertain although the filter is the same.
var errChanged = errors.New("this release compares the record differently")

// leaveUncertain handles a record that the legacy group has examined, if the filter now fails on it or has changed.
func (p *partition) leaveUncertain(offset int64, cause error) {
	if p.isImportIncomplete || errors.Is(cause, errGone) { // without its original, no run can send it
		return
	}
	p.isImportIncomplete = true
	advice := fmt.Sprintf("Fix the cause at offset %d, and repeat this redrive: %v", offset, cause)
	if errors.Is(cause, errChanged) {
		advice = fmt.Sprintf("It is unknown whether offset %d was returned, because %v.", offset, cause)
	}
	p.note("The progress of an earlier release in partition %d cannot be converted, so other filters still stop "+
		"there. %s", p.id, advice)
}

// completeImport marks the legacy group of this command as imported, after the run has read the partition.
func (p *partition) completeImport(ctx context.Context) error {
	if p.Again || p.isImportIncomplete {
		return nil
	}
	r, err := p.routeOf(ctx, p.To)
	if err == nil && !r.sameFilter.isCurrent {
		p.newImports = []digest{r.sameFilter.digest()}
	}
	return err
}
