//go:build synctests

package virtual

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file follows the advice in the nodes' logs literally.

var (
	remedyForNode   = regexp.MustCompile(`set lost\.data\.directories=(\S+) \(\w+\) on node (\d+)`)
	remedyForNodes  = regexp.MustCompile(`set lost\.data\.directories=(\S+) \(\w+\) on nodes \[([\d ]+)\]`)
	remedyForBroker = regexp.MustCompile(`restart brokers? ([\d, ]+) with lost\.data\.directories=(\S+)`)
)

// remedies returns the directories that the latest advice after a position of the log gives up, by node.
func (c *Cluster) remedies(since int) map[int32]string {
	for _, line := range slices.Backward(strings.Split(c.read(c.log)[since:], "\n")) {
		var nodes, dirs string
		if m := remedyForNode.FindStringSubmatch(line); m != nil {
			dirs, nodes = m[1], m[2]
		} else if m = remedyForNodes.FindStringSubmatch(line); m != nil {
			dirs, nodes = m[1], m[2]
		} else if m = remedyForBroker.FindStringSubmatch(line); m != nil {
			nodes, dirs = m[1], m[2]
		} else {
			continue
		}
		found := map[int32]string{}
		for node := range strings.FieldsSeq(strings.ReplaceAll(nodes, ",", "")) {
			id, err := strconv.Atoi(node)
			c.Must(err)
			found[int32(id)] = dirs
		}
		return found
	}
	return nil
}

// giveUp restarts nodes with more directories in lost.data.directories.
func (c *Cluster) giveUp(dirs map[int32]string) {
	ids := slices.Sorted(maps.Keys(dirs))
	c.Logf("give up %v", dirs)
	c.Stop(ids...)
	for _, id := range ids {
		if n := c.node(id); len(n.set) == 0 {
			n.set = []string{"lost.data.directories=" + dirs[id]}
		} else {
			n.set[0] += "," + dirs[id]
		}
	}
	c.Start(ids...)
}

// ownRemedy returns the directories that a node has last named to leave its cluster.
func (c *Cluster) ownRemedy(id int32) string {
	dirs := c.ownRemedies(0, id)[id]
	if dirs == "" {
		c.Fatalf("node %d has named no remedy", id)
	}
	return dirs
}

// ownRemedies is ownRemedy for those nodes that have named one after a position of the log.
func (c *Cluster) ownRemedies(since int, ids ...int32) map[int32]string {
	found := map[int32]string{}
	for _, id := range ids {
		remedy := regexp.MustCompile(fmt.Sprintf(`node%d level=ERROR .* set lost\.data\.directories=(\S+) \(\w+\) on this node`, id))
		for _, m := range remedy.FindAllStringSubmatch(c.read(c.log)[since:], -1) {
			found[id] = m[1]
		}
	}
	return found
}
