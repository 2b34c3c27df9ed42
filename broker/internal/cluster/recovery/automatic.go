package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"weir/broker/internal/cluster/lineage"
	"weir/broker/internal/cluster/quorum"
	"weir/controller"
	"weir/controller/raft"
)

// An emptied voter recovers a lost quorum without a command only if all of this holds (decision 0038):
//
//  1. Every member of the newest metadata responds, as emptied or as a survivor without a leader. A late one may have
//     newer metadata, and the new generation would exclude it.
//  2. The intact voters are no majority.
//  3. Every missing directory is given up, because the recovery gives up all of them.
//  4. The plan needs no choice, and changes no survivor's files.
//  5. It has the lowest id of the emptied voters, so that there are no rival recoveries.
//
// If no voter is emptied, the same holds for one survivor: see findRunner.

// Automatic is a Request of an emptied node, whose Self needs only its Address and Seeds, or of a survivor.
type Automatic struct {
	Request
	AskBriefly Ask // without the logs
	// Adopt gets the newest metadata, and returns this node's remains.
	Adopt func(raft.Copy, *controller.Image) quorum.Remains
	// IsFirst is set until Adopt has been called. Only the metadata tells which credentials a broker accepts, so the node
	// takes it from its seeds or their voters, and plans nothing yet.
	IsFirst bool
}

// NewPlan returns nil and no error if this node has nothing to do, and a *lineage.LostQuorumError if the
// cluster waits for an operator. Other errors are transient.
func (q Automatic) NewPlan(ctx context.Context) (*Plan, error) {
	brief := q.Request
	brief.Ask, brief.onlyVoters = q.AskBriefly, q.IsFirst
	all, err := takeInventory(ctx, brief)
	if err != nil {
		return nil, err
	}
	survivors := all.where(func(m *member) bool { return !m.Emptied })
	if len(survivors) == 0 {
		return nil, nil
	}
	newest := slices.MaxFunc(survivors, func(a, b *member) int { return a.Compare(b.Copy) })
	metadata, err := all.readMetadata(ctx, q.AskBriefly, newest)
	if err != nil {
		return nil, err
	}
	img, err := metadata.Image()
	if err != nil {
		return nil, fmt.Errorf("metadata of node %d: %w", newest.Node, err)
	}
	q.Self = q.Adopt(metadata, img)
	if q.IsFirst {
		return nil, nil
	}
	all[0].Remains = q.Self
	lost, absent := all.findObstacles(q.Request, metadata, img)
	if lost == nil {
		return nil, nil
	}
	if lost.Survivor = newest.Node; len(lost.Silent)+len(lost.Missing) > 0 || lost.Obstacle != "" {
		return nil, lost
	}
	if runner, _ := lost.RunsOn(); runner != q.Self.Node {
		return nil, nil
	}
	q.automatic = &controller.AutomaticRecovery{Number: img.AutomaticRecovery().Number + 1, AtMs: q.NowMs,
		Emptied: all.where(func(m *member) bool { return m.Emptied }).ids()}
	if len(lost.Emptied) == 0 {
		q.automatic.Emptied = append(q.automatic.Emptied, absent...)
	}
	p, err := NewPlan(ctx, q.Request)
	switch {
	case errors.Is(err, quorum.ErrLed) || ctx.Err() != nil:
		return nil, cmp.Or(ctx.Err(), err)
	case err != nil:
		lost.Obstacle = err.Error()
		return nil, lost
	case p.Entries != metadata.Index || !slices.Equal(p.Lost, absent) || len(p.Stopped) > 1:
		return nil, errors.New("nodes have started, stopped or changed in the meantime")
	}
	p.Automatic = *q.automatic
	return p, nil
}

// findObstacles returns nil if no node like this one has to act. absent are the silent members that an operator has given up.
func (all members) findObstacles(q Request, metadata raft.Copy, img *controller.Image) (_ *lineage.LostQuorumError, absent []int32) {
	lost, voters, intact := &lineage.LostQuorumError{Servers: metadata.Servers}, 0, 0
	ids := map[int32]bool{} // whether the member is a voter
	for _, b := range img.Brokers() {
		ids[b.ID] = false
	}
	for _, s := range metadata.Servers {
		ids[s.ID] = s.Voter
	}
	// Any voter could have been the controller.
	waits := slices.ContainsFunc(all, func(m *member) bool {
		return ids[m.Node] && m.Storage != nil && m.Storage.Policy == controller.WaitForData
	})
	for _, id := range slices.Sorted(maps.Keys(ids)) {
		m := all.find(id)
		if ids[id] {
			voters++
		}
		dirs := img.ExpectedDirs(id, false)
		names := controller.SilentDirNames(metadata.Term, metadata.Index, dirs...)
		// Plain ids may be left from an earlier loss. They count only beside an emptied voter, which no restart causes.
		isGivenUp := controller.AreGivenUp(q.Settings, names) || q.Self.Emptied && controller.AreGivenUp(q.Settings, dirs)
		switch {
		case m == nil && isGivenUp:
			absent = append(absent, id)
			continue
		case m == nil:
			lost.Silent, lost.GiveUp = append(lost.Silent, id), append(lost.GiveUp, names...)
			continue
		case m.Rejoining || m.Stopped && m != all[0]:
			lost.Obstacle = fmt.Sprintf("node %d has damaged metadata, or runs weir cluster recover", id)
		case ids[id] && m.Emptied:
			lost.Emptied = append(lost.Emptied, id)
		case ids[id]:
			intact++
		}
		for _, d := range m.missingDirs(img) {
			storage := *m.Storage
			if waits {
				storage.Policy = controller.WaitForData
			}
			wasGivenUpAsSilent := controller.AreGivenUp(q.Settings, controller.SilentDirNames(metadata.Term, metadata.Index, d.ID))
			if !wasGivenUpAsSilent && !img.GivesUp(q.Settings, storage, d.ID, false) {
				lost.Missing = append(lost.Missing, fmt.Sprintf("directory %s of node %d", cmp.Or(d.Path, d.ID), id))
				lost.Lacking, lost.GiveUp = append(lost.Lacking, id), append(lost.GiveUp, d.ID)
			}
		}
	}
	if hasEmptiedVoter := len(lost.Emptied) > 0; hasEmptiedVoter != q.Self.Emptied || 2*intact > voters {
		return nil, nil
	} else if !hasEmptiedVoter {
		lost.Runner = all.findRunner(ids)
	}
	if runner, _ := lost.RunsOn(); runner == q.Self.Node && !q.Settings.HasRole("controller") {
		lost.Obstacle = fmt.Sprintf("voter %d no longer has controller in process.roles", q.Self.Node)
	}
	if lost.Obstacle != "" {
		lost.GiveUp = nil
	}
	return lost, absent
}

// missingDirs returns what a member lacks of the newest metadata's directories, and completes its Storage.
func (m *member) missingDirs(img *controller.Image) (missing []controller.NodeDir) {
	if m.Storage == nil { // only brief remains say what is still mounted
		m.Storage = &controller.NodeStorage{Dirs: []controller.NodeDir{{ID: m.Directory}}}
		for _, id := range m.Dirs {
			m.Storage.Dirs = append(m.Storage.Dirs, controller.NodeDir{ID: id.String()})
		}
	}
	for _, id := range img.ExpectedDirs(m.Node, !m.Emptied) {
		d, isKnown := m.Storage.Dir(id)
		if recorded, isRecorded := img.Storage(m.Node).Dir(id); !isKnown && isRecorded && !m.Emptied {
			// An older volume has returned, whose metadata does not know its stand-in.
			d.Path, d.Expendable = recorded.Path, recorded.Expendable
			m.Storage.Dirs = append(m.Storage.Dirs, d)
		}
		if d.Missing {
			missing = append(missing, d)
		}
	}
	return missing
}
