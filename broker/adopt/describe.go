package adopt

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
)

// Describe says in one line what was found, and where new data goes. It returns "" if nothing was
// found.
func (d *Data) Describe() string {
	if len(d.note.Dirs) == 0 {
		return "" // this node has only helped to found the cluster
	}
	var from []string
	for _, dir := range d.note.Dirs {
		from = append(from, dir.Path)
	}
	d.mu.Lock() // a follower may be cutting its older part already
	defer d.mu.Unlock()
	partitions, offsets := 0, int64(0)
	for i := range d.note.Topics {
		for _, p := range d.note.Topics[i].Partitions {
			partitions++
			offsets += p.End - p.Start
		}
	}
	return fmt.Sprintf("this broker continues the data of Apache Kafka in %s: %s, %s, %s; "+
		"Kafka's files stay unchanged, and new data goes to %s", strings.Join(from, ", "),
		countOf(int64(len(d.note.Topics)), "topic"), countOf(int64(partitions), "partition"),
		countOf(offsets, "offset"), filepath.Join(d.cfg.MetadataDir))
}

// countOf returns a number with a noun.
func countOf(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}

// warnOfSettings lists the topics whose settings were in ZooKeeper.
func (d *Data) warnOfSettings() {
	if len(d.unsettled) == 0 {
		return
	}
	slices.Sort(d.unsettled)
	d.cfg.Log.Warn("ZooKeeper has the settings of Kafka's topics, so these topics keep all records "+
		"(retention.ms=-1) until you set retention.ms", "topics", strings.Join(d.unsettled, ","))
}

// firstOf lists some names.
func firstOf(names []string) string {
	const most = 10
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}
