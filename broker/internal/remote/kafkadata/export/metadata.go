package export

import (
	"fmt"
	"slices"
	"strings"

	"weir/broker/internal/remote/kafkadata/metadata"
	"weir/controller"
	"weir/protocol"
)

// Metadata is what Kafka gets of the metadata of a cluster.
type Metadata struct {
	Records []controller.Record
	Offset  int64 // the log of Kafka's controllers goes on here, in a higher epoch
	Epoch   int32
	LeftOut []string         // what Kafka does not know or accept, a line each
	Voters  []metadata.Voter // nil unless the quorum is dynamic

	isCluster bool
}

// MetadataOf returns the metadata of a cluster for Kafka. isExport is set if m was read from the
// export of another node; the result then has the same records as that export.
func MetadataOf(m *controller.Image, isExport bool) *Metadata {
	out := &Metadata{Offset: max(m.Offset, 1), Epoch: max(m.Epoch, 1), isCluster: hasOthers(m)}
	level := m.Feature(controller.MetadataVersion)
	out.Records = append(out.Records, &controller.FeatureLevelRecord{Name: controller.MetadataVersion, Level: level})
	for rec := range m.Records() {
		if _, ok := rec.(*controller.ProducerIDsRecord); ok && !isExport {
			continue
		}
		if rec = out.forKafka(rec); rec != nil {
			out.Records = append(out.Records, rec)
		}
	}
	if !isExport {
		out.Records = append(out.Records, controller.ProducerIDsForKafka(m))
	}
	return out
}

// VaryProducerIDs gives Kafka other producer ids than in an earlier export of the same image, whose
// producers may still run.
func (m *Metadata) VaryProducerIDs(of *controller.Image, random uint64) {
	for i, rec := range m.Records {
		if _, ok := rec.(*controller.ProducerIDsRecord); ok {
			m.Records[i] = controller.ProducerIDsForSingleKafka(of, random)
		}
	}
}

// hasOthers reports whether partitions are on different brokers.
func hasOthers(m *controller.Image) bool {
	first := int32(-1)
	for t := range m.Topics() {
		for _, p := range t.Partitions {
			for _, id := range p.Replicas {
				if first >= 0 && id != first {
					return true
				}
				first = id
			}
		}
	}
	return false
}

// forKafka returns a record as Kafka gets it, or nil. It notes what a user would miss.
func (m *Metadata) forKafka(rec controller.Record) controller.Record {
	switch rec := rec.(type) {
	case *controller.BootstrapRecord, *controller.RegisterBrokerRecord:
		return nil // the cluster id is in another file, and brokers register at their start
	case *controller.FeatureLevelRecord:
		// kraft.version is a control record beside the voters.
		if rec.Name == controller.MetadataVersion || rec.Name == "kraft.version" ||
			strings.HasPrefix(rec.Name, "weir.") {
			return nil
		}
		if rec.Name == controller.ELRVersion && m.isCluster {
			m.LeftOut = append(m.LeftOut, fmt.Sprintf("feature %s=%d: Kafka cannot elect leaders with it at a "+
				"cluster's first start. Enable it later: kafka-features.sh upgrade --feature %s=%d", rec.Name,
				rec.Level, rec.Name, rec.Level))
			return nil
		}
	case *controller.PartitionRecord:
		return m.partitionForKafka(rec)
	case *controller.ConfigRecord:
		return m.configForKafka(rec)
	}
	return rec
}

// partitionForKafka returns a partition for which Kafka elects a leader as soon as brokers
// register.
//
// With eligible leader replicas, Kafka trusts no broker that it does not know: it removes the
// broker from the ISR, and then elects the last leader. So a single broker is the leader already.
// In a cluster there would be no last leader, and the feature is off.
func (m *Metadata) partitionForKafka(p *controller.PartitionRecord) *controller.PartitionRecord {
	out := *p
	out.ELR, out.LastELR = nil, nil
	last := (&controller.Partition{LastELR: p.LastELR}).LastKnownELR()
	for _, isr := range [][]int32{p.ISR, p.ELR, last, p.Replicas} {
		out.ISR = isr
		if len(isr) > 0 {
			break
		}
	}
	out.Leader = -1
	if !m.isCluster {
		out.Leader = out.ISR[0]
	}
	out.Directories = slices.Repeat([]protocol.UUID{controller.DirMigrating}, len(p.Replicas))
	return &out
}
