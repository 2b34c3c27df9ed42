package offline

import (
	"fmt"
	"slices"
	"strings"
)

// CoordinatorPrefix begins the error message with which DescribeGroups explains an offline coordinator.
// Clients of every version compare it, so it must not be reworded.
const CoordinatorPrefix = "its coordinator is offline. "

// Cause says what has happened to the replicas, such as "broker 3 is offline".
func (d Diagnosis) Cause() string {
	var causes []string
	add := func(ids []int32, one, several string) {
		if len(ids) == 1 {
			causes = append(causes, brokers(ids)+" "+one)
		} else if len(ids) > 1 {
			causes = append(causes, brokers(ids)+" "+several)
		}
	}
	add(d.Down, "is offline", "are offline")
	add(d.Replaced, "has returned on a new log directory", "have returned on new log directories")
	add(d.Failed, "has a failed or full log directory", "have failed or full log directories")
	add(without(d.WithoutDir, d.Replaced, d.Failed), "has returned on a new log directory, or cannot use its old one",
		"have returned on new log directories, or cannot use their old ones")
	if len(causes) == 0 {
		return "all brokers with replicas are running, but none is known to have all records"
	}
	return strings.Join(causes, "; ")
}

// Summary is a sentence that says what the partitions wait for, and why.
func (d Diagnosis) Summary() string {
	subject := fmt.Sprintf("%d offline partitions wait", d.Partitions)
	if d.Partitions == 1 {
		subject = "1 offline partition waits"
	}
	return subject + " for a replica with all records: " + d.Cause() + "."
}

// Remedies returns sentences, first those that lose no records. The last one introduces Command.
func (d Diagnosis) Remedies() (all []string) {
	if len(d.Down) > 0 {
		all = append(all, "Restart "+brokers(d.Down)+".")
	}
	if len(d.Failed) > 0 {
		all = append(all, "Free space on "+brokers(d.Failed)+", or stop the broker, repair the disk and start the broker again.")
	}
	if ids := without(d.WithoutDir, d.Failed); len(ids) > 0 {
		all = append(all, "To keep the records, stop "+brokers(ids)+", put the old volume or disk back, and start "+brokers(ids)+" again.")
		if len(d.Directories) > 0 { // after two mistakes, it is not the oldest one
			all = append(all, "Its meta.properties has the directory.id "+strings.Join(d.Directories, " or ")+".")
		}
		all = append(all, d.policyRemedy())
	}
	if len(all) == 0 {
		all = append(all, "Wait a moment if a topic is new or a broker has just started.")
	}
	return append(all, "To give up the records that only the missing replicas have, in all offline partitions, run:")
}

func (d Diagnosis) policyRemedy() string {
	const prefix = "To continue without them when all replicas have returned, "
	if len(d.Directories) > 0 {
		return prefix + "restart " + brokers(without(d.WithoutDir, d.Failed)) + " with " + GiveUp(d.Directories) + "."
	}
	if !d.Continues {
		return prefix + "set lost.data.directories (WEIR_LOST_DATA_DIRECTORIES) as the brokers' logs say."
	}
	return "If the controllers' lost.data.policy is like this node's, the partitions resume once all replicas have returned, " +
		"unless a broker's log asks you to run weir check --set-directory-id."
}

// GiveUp returns the config that gives up directories, with its environment variable.
func GiveUp(ids []string) string {
	return "lost.data.directories=" + strings.Join(ids, ",") + " (WEIR_LOST_DATA_DIRECTORIES)"
}

// Command returns the command for an unclean election. server is the address of a broker, which further
// flags can follow.
func Command(server string) string {
	return "weir kafka-leader-election --bootstrap-server " + server + " --election-type unclean --all-topic-partitions"
}

// Advice returns the remedies and the command, each on a line.
func (d Diagnosis) Advice(server string) string {
	return strings.Join(d.Remedies(), "\n") + "\n  " + Command(server)
}

// Text returns the summary and the advice.
func (d Diagnosis) Text(server string) string { return d.Summary() + "\n" + d.Advice(server) }

func without(ids []int32, others ...[]int32) []int32 {
	drop := slices.Concat(others...)
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return slices.Contains(drop, id) })
}

func brokers(ids []int32) string {
	if len(ids) == 1 {
		return fmt.Sprint("broker ", ids[0])
	}
	return "brokers " + strings.Trim(strings.ReplaceAll(fmt.Sprint(ids), " ", ", "), "[]")
}
