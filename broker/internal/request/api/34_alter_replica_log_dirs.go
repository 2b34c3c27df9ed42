package api

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/security/acl"
)

// AlterReplicaLogDirs (34), v1-2. Answered by this broker for its own replicas. The response does
// not wait until they have moved.
//
// Versions: 2 flexible.
// Needs: ALTER on Cluster.
// Differs from Kafka:
//   - Topics and partitions are in the order of the request.
//   - While a log directory is offline, no move can begin: that directory may have an old copy of
//     the log.
//   - The directory for a partition that does not exist yet is remembered only if its topic exists.

// maxMovableName is the largest length of a topic's name and a partition's number whose log Kafka
// can move: with two separators, an id of 32 digits and "-future", they must fit into 255
// characters.
const maxMovableName = 214

func alterReplicaLogDirs(server *Server, call *Call, q *kmsg.AlterReplicaLogDirsRequest) (Response, error) {
	resp := q.ResponseKind().(*kmsg.AlterReplicaLogDirsResponse)
	allowed := server.mayCluster(call.Session, acl.Alter)
	img := server.Image()
	dirs := map[namedPartition]string{} // the last directory for a partition counts
	var order []namedPartition
	for i := range q.Dirs {
		for _, t := range q.Dirs[i].Topics {
			for _, p := range t.Partitions {
				k := namedPartition{t.Topic, p}
				if _, named := dirs[k]; !named {
					order = append(order, k)
				}
				dirs[k] = q.Dirs[i].Dir
			}
		}
	}
	at := map[string]int{}
	for _, k := range order {
		code := protocol.ClusterAuthorizationFailed
		if allowed && len(k.topic)+len(strconv.Itoa(int(k.index))) > maxMovableName {
			code = protocol.InvalidTopicException
		} else if allowed {
			id := partition.ID{Partition: k.index}
			if t := img.Topic(k.topic); t != nil {
				id.Topic = t.ID
			}
			code = server.Replicas.MoveLog(id, dirs[k])
		}
		i, ok := at[k.topic]
		if !ok {
			i = len(resp.Topics)
			at[k.topic] = i
			t := kmsg.NewAlterReplicaLogDirsResponseTopic()
			t.Topic = k.topic
			resp.Topics = append(resp.Topics, t)
		}
		p := kmsg.NewAlterReplicaLogDirsResponseTopicPartition()
		p.Partition = k.index
		p.ErrorCode = int16(code)
		resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, p)
	}
	return resp, nil
}
