package doctorrun

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/cmd/weir/internal/commands"
	"weir/cmd/weir/internal/doctor"
	"weir/internal/net/zookeeper"
	"weir/internal/report/status"
	"weir/protocol"
)

// readSurvey adds what the nodes report about damage and lost data that may affect the clients of a topic, or any client for "".
func (r *findingsReport) readSurvey(ctx context.Context, b status.Requester, topic string) {
	survey, err := status.ReadSurvey(ctx, b)
	if errors.Is(err, protocol.ClusterAuthorizationFailed) {
		err = errors.New("the user lacks Describe on the cluster")
	}
	if r.damageUnknown = err; survey == nil {
		return
	}
	lost, _ := status.ReadLostData(ctx, b, survey) // after an error, topics are counted as unlisted
	lost.Emptied = slices.DeleteFunc(lost.Emptied, func(e status.Emptied) bool { return e.Topic != "" && !mayAffect(e.Topic, topic) })
	r.damage, r.lost = damageOf(survey, topic), status.LostDataFindings(lost, time.Now())
}

// mayAffect reports whether the clients of topic depend on the topic with a name.
func mayAffect(name, topic string) bool {
	return topic == "" || name == topic || strings.HasPrefix(name, "__")
}

// damageOf returns a problem for each broker with damage, and for each broker that is split from the others of its ZooKeeper.
func damageOf(survey *status.Survey, topic string) (problems []doctor.Problem) {
	affects := func(partition string) bool {
		return mayAffect(partition[:max(strings.LastIndexByte(partition, '-'), 0)], topic)
	}
	for _, id := range slices.Sorted(maps.Keys(survey.Nodes)) {
		if survey.Nodes[id] == nil {
			continue
		}
		if split := survey.Nodes[id].Split; split != "" {
			problems = append(problems, doctor.Problem{Cause: doctor.ClusterSplit, Change: zookeeper.SplitRemedy,
				What: fmt.Sprintf("Broker %d %s. A client's topics and offsets depend on the broker that it reaches first.",
					id, commands.EscapeHidden(split))})
		}
		health := survey.Nodes[id].Health
		names := health.FirstDamaged
		if more := health.Damaged - len(names); more > 0 {
			names = append(names, fmt.Sprintf("%d that the broker's log names", more))
		} else if !slices.ContainsFunc(names, affects) {
			continue
		}
		problems = append(problems, doctor.Problem{
			Cause: doctor.ReplicaDamaged,
			What: fmt.Sprintf("Broker %d cannot read some records of these partitions: %s. While it leads them, consumers "+
				"stop at the damage, and the groups and transactions that are stored there wait.",
				id, commands.EscapeHidden(strings.Join(names, ", "))),
			Change: "Start all brokers, and run weir cluster scrub. If no replica has the records, stop the broker, " +
				"and restore a backup or run weir check --give-up-damaged on its data directories.",
		})
	}
	return problems
}
