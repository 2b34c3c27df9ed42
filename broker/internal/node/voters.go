package node

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/internal/sys/steady"
	"weir/internal/text/remedy"
)

const votersConfig = "controller.quorum.voters"

// votersGrace is the time in which stored voters that still run are expected to have a leader.
const votersGrace = 5 * time.Second

// voterChange compares the ids in controller.quorum.voters with the stored voters. Addresses may change freely.
//
// A difference never fails a start: the stored voters may still run, as in a rolling change of the list or after
// add-controller. It only explains why no leader is found.
type voterChange struct {
	stored, configured string
	added, dropped     []int32
	lacksMajority      bool // the listed voters cannot elect a controller
	keepsVoter         bool
}

func (cl *cluster) compareVoters() (c voterChange) {
	for _, v := range cl.settings.Voters() {
		c.added = append(c.added, v.ID)
	}
	var stored []string
	for _, s := range cl.raft.Servers() {
		if !s.Voter {
			continue
		}
		stored = append(stored, fmt.Sprintf("%d@%s", s.ID, s.Address))
		if i := slices.Index(c.added, s.ID); i >= 0 {
			c.added, c.keepsVoter = slices.Delete(c.added, i, i+1), true
		} else {
			c.dropped = append(c.dropped, s.ID)
		}
	}
	c.stored, c.configured = strings.Join(stored, ","), cl.settings.String(votersConfig)
	if c.stored == "" || c.configured == "" {
		return voterChange{}
	}
	c.lacksMajority = 2*len(c.dropped) >= len(stored)
	return c
}

// refusal returns the error for a list that lacks a majority.
func (c voterChange) refusal() error {
	remedies := []remedy.Remedy{remedy.Set{Key: votersConfig, Value: c.stored,
		When: fmt.Sprintf("To keep all records, restore the services of nodes %v with their volumes", c.dropped)}}
	orRecover := ""
	if c.keepsVoter {
		orRecover = `, or give them up with "weir cluster recover" on a remaining voter (docs/operate/backup.md)`
		remedies = append(remedies, remedy.Recover{When: fmt.Sprintf("To give up nodes %v and their records", c.dropped), Without: c.dropped})
	}
	return remedy.With(fmt.Errorf("%s is %s, but the stored voters are %s, and most of those must run: start nodes %v again%s, "+
		"or empty this node's directories, which deletes its records", votersConfig, c.configured, c.stored, c.dropped, orRecover),
		append(remedies, remedy.StartEmpty)...)
}

// reportVoters logs a changed list of voters, before the node waits for a leader.
func (cl *cluster) reportVoters(start context.Context) {
	c := cl.compareVoters()
	log := cl.log.With("configured", c.configured, "stored", c.stored)
	if len(c.added) > 0 {
		log.Info(votersConfig+" lists nodes that are not voters; they become voters when they have caught up, "+
			"unless remove-controller has removed them", "nodes", c.added)
	}
	if len(c.dropped) > 0 {
		log.Warn(votersConfig+" omits nodes that are still voters, and most stored voters must run: list them, or run "+
			`"weir kafka-metadata-quorum remove-controller" before you stop them`, "nodes", c.dropped)
	}
	if c.lacksMajority {
		cl.tasks.start(func() {
			if steady.Sleep(start, votersGrace) == nil {
				if _, _, isLed := cl.raft.Leader(); !isLed {
					cl.log.Error("no controller can be elected", "error", c.refusal())
				}
			}
		})
	}
}
