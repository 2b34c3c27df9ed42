package controller

import (
	"maps"
	"slices"
	"sort"
	"strconv"

	"weir/config"
)

// MetadataVersion is the feature for the format of the metadata itself.
const MetadataVersion = "metadata.version"

// TransactionVersion is the feature for the transaction protocol of producers. Level 2 gives each
// transaction its own epoch (KIP-890); level 1 is the protocol before that.
const TransactionVersion = "transaction.version"

// ShareVersion is the feature for share groups (KIP-932). Level 2 adds dead-letter topics
// (KIP-1191).
const ShareVersion = "share.version"

// StreamsVersion is the feature for streams groups (KIP-1071).
const StreamsVersion = "streams.version"

// cordonLevel is the first level of metadata.version with cordoned log directories, 4.3-IV0.
const cordonLevel = 30

// Cordons reports whether the cluster supports cordoned.log.dirs (KIP-1066).
func (m *featureTable) Cordons() bool { return m.Feature(MetadataVersion) >= cordonLevel }

const kraftVersion = "kraft.version"

// Release is the release of Apache Kafka whose features this binary supports.
const Release = "4.4"

// ELRVersion is the feature for eligible leader replicas (KIP-966). At level 1, a replica that
// leaves the ISR while the ISR is smaller than min.insync.replicas can still be elected without
// data loss. It is no longer eligible once its broker restarts after an unclean shutdown.
const ELRVersion = "eligible.leader.replicas.version"

const minISRSetting = "min.insync.replicas"

// SupportedFeatures lists the features and levels that this binary supports, sorted by name. Add a
// feature only when everything that it promises works, because clients change their behavior with
// the finalized level.
var SupportedFeatures = []FeatureRange{
	{Name: ELRVersion, Min: 0, Max: 1},
	{Name: "group.version", Min: 0, Max: 1}, // consumer groups (KIP-848)
	{Name: kraftVersion, Min: 0, Max: 1},
	{Name: MetadataVersion, Min: 7, Max: 33},   // 3.3-IV3 to 4.4-IV2
	{Name: ShareVersion, Min: 0, Max: 2},       // share groups (KIP-932), dead letters (KIP-1191)
	{Name: StreamsVersion, Min: 0, Max: 1},     // streams groups (KIP-1071)
	{Name: TransactionVersion, Min: 0, Max: 2}, // KIP-890
	{Name: BalanceVersion, Min: 0, Max: 1},
	{Name: FindingsVersion, Min: 0, Max: 1},
	{Name: FollowVersion, Min: 0, Max: 1},
	{Name: HealingVersion, Min: 0, Max: 1},
	{Name: RecoveryVersion, Min: 0, Max: lossLevel},
	{Name: RelayVersion, Min: 0, Max: 1},
	{Name: SecurityVersion, Min: 0, Max: 1},
}

// SupportedFeature returns the levels of a feature that this binary supports, and whether it knows
// the feature.
func SupportedFeature(name string) (FeatureRange, bool) {
	i := sort.Search(len(SupportedFeatures), func(i int) bool {
		return SupportedFeatures[i].Name >= name
	})
	if i < len(SupportedFeatures) && SupportedFeatures[i].Name == name {
		return SupportedFeatures[i], true
	}
	return FeatureRange{}, false
}

// NeededMetadata returns the lowest metadata.version with which a feature can have a level, or 0 if
// every version will do.
func NeededMetadata(name string, level int16) int16 {
	if name == ELRVersion && level == 1 {
		return 23
	}
	return 0
}

// MissingFeatures returns the records that raise finalized features to the highest levels of this
// binary. It skips a feature that a registered broker already supported at that level: an
// administrator then chose the lower one. A cluster with a single node writes these records when it
// starts. In a larger cluster an administrator sends UpdateFeatures, as in Kafka. s holds the
// settings that the node was started with; nil means all defaults.
func MissingFeatures(m *Image, s *config.Static) []Record {
	var records []Record
	for _, f := range SupportedFeatures {
		if IsOnDemand(f.Name) {
			continue
		}
		if m.Feature(f.Name) < f.Max && !m.hadFeature(f) {
			records = append(records, &FeatureLevelRecord{Name: f.Name, Level: f.Max})
			if f.Name == ELRVersion {
				records = append(records, unifyMinISR(m, s)...)
			}
		}
	}
	return records
}

// These features only say what a node can do. Nodes of release 994f6ac look for them in the registrations of their
// peers, so they stay announced. Only HealingVersion is ever finalized, by the recovery of a quorum.
const (
	BalanceVersion  = "weir.balance.version"  // reports its disk usage, and limits the rate of Weir's moves
	FindingsVersion = "weir.findings.version" // exchanges facts about clients
	HealingVersion  = "weir.healing.version"  // repairs other nodes
	RelayVersion    = "weir.relay.version"    // accepts connections for the HTTP callers of other brokers
)

// Brokers announce these in the same way, for the reports in their heartbeats.
var (
	logReports        = FeatureRange{Name: "weir.log.reports", Max: 1}
	leaderlessReports = FeatureRange{Name: "weir.leaderless.reports", Max: 1}
	reachReports      = FeatureRange{Name: "weir.reach.reports", Max: 1}
)

// BrokerFeatures returns the features with which a broker registers.
func BrokerFeatures() []FeatureRange {
	return append(slices.Clip(SupportedFeatures), logReports, leaderlessReports, reachReports)
}

// IsTooOld reports whether a node that announces these features is recognizably older than release 994f6ac, the first
// with which this one can run in a cluster. lossLevel is the newest of Weir's own features, so a node with it has all.
//
// Ask this only about running nodes. A stored registration can be from before an upgrade that stopped all nodes.
func IsTooOld(features []FeatureRange) bool {
	return !slices.ContainsFunc(features, func(f FeatureRange) bool { return f.Name == RecoveryVersion && f.Max >= lossLevel })
}

// IsOnDemand reports whether the first record that needs a feature finalizes it.
func IsOnDemand(name string) bool {
	return name == SecurityVersion || name == FollowVersion || name == HealingVersion || name == BalanceVersion ||
		name == FindingsVersion || name == RelayVersion || name == RecoveryVersion
}

// unifyMinISR gives all brokers the same min.insync.replicas, which eligible leader replicas
// require: the controller decides by this setting which replicas are eligible, and leaders decide
// by it which records consumers may read. The cluster-wide value becomes the one that this node was
// started with, and values of single brokers are removed.
func unifyMinISR(m *Image, s *config.Static) []Record {
	var records []Record
	if _, ok := m.Config(BrokerConfig, "")[minISRSetting]; !ok {
		value := strconv.Itoa(int((&config.Layers{Static: s}).TopicConfig().MinInsyncReplicas))
		records = append(records, &ConfigRecord{
			ResourceType: BrokerConfig,
			ResourceName: "",
			Name:         minISRSetting,
			Value:        &value,
		})
	}
	for r, set := range m.Configs() {
		if _, ok := set[minISRSetting]; ok && r.Type == BrokerConfig && r.Name != "" {
			records = append(records, &ConfigRecord{
				ResourceType: BrokerConfig,
				ResourceName: r.Name,
				Name:         minISRSetting,
				Value:        nil,
			})
		}
	}
	return records
}

// hadFeature reports whether a registered broker supports a feature at the highest level of this
// binary.
func (m *brokerTable) hadFeature(f FeatureRange) bool {
	return slices.ContainsFunc(m.brokers, func(b *Broker) bool {
		g, ok := b.feature(f.Name)
		return ok && g.Max >= f.Max
	})
}

// UnusedFeatures returns the names of Kafka's features that the cluster has at a lower level than
// all its brokers support. An administrator raises them after an upgrade. kraft.version does not
// count, because controllers can change at every level.
func (m *Image) UnusedFeatures() []string {
	var names []string
	for _, f := range SupportedFeatures {
		old := func(b *Broker) bool {
			g, ok := b.feature(f.Name)
			return !ok || g.Max < f.Max
		}
		if !IsOnDemand(f.Name) && f.Name != kraftVersion && m.Feature(f.Name) < f.Max &&
			len(m.brokers) > 0 && !slices.ContainsFunc(m.brokers, old) {
			names = append(names, f.Name)
		}
	}
	return names
}

// BootstrapRecords returns the first batch of a new cluster, with its id and the features of this
// binary. s holds the settings that the node was started with; nil means all defaults.
func BootstrapRecords(clusterID string, s *config.Static) []Record {
	return append([]Record{&BootstrapRecord{
		ClusterID: clusterID,
	}}, MissingFeatures(NewImage(), s)...)
}

// FormattedRecords returns the first batch of a new cluster whose features and users were chosen
// when its directories were formatted. formatted holds FeatureLevelRecords and SCRAMRecords.
func FormattedRecords(clusterID string, s *config.Static, formatted []Record) []Record {
	records := []Record{&BootstrapRecord{ClusterID: clusterID}}
	var users []Record
	for _, r := range formatted {
		f, ok := r.(*FeatureLevelRecord)
		if !ok {
			users = append(users, r)
			continue
		}
		records = append(records, f)
		if f.Name == ELRVersion {
			records = append(records, unifyMinISR(NewImage(), s)...)
		}
	}
	return append(records, NewImage().withSecurityFeature(users)...)
}

// TooNew returns the first finalized feature whose level this binary does not support, because a
// newer binary finalized it. ok is false if there is none.
func (m *featureTable) TooNew() (f FeatureRange, level int16, ok bool) {
	return m.Unserved(SupportedFeatures)
}

// Unserved returns the first finalized feature, by name, that a node with the given supported
// levels cannot serve, and the levels that the node supports. ok is false if there is none.
func (m *featureTable) Unserved(serves []FeatureRange) (f FeatureRange, level int16, ok bool) {
	for _, name := range slices.Sorted(maps.Keys(m.features)) {
		f := FeatureRange{Name: name}
		level := m.features[name]
		if i := slices.IndexFunc(serves, func(s FeatureRange) bool {
			return s.Name == name
		}); i >= 0 {
			f = serves[i]
		}
		if level > f.Max || level < f.Min {
			return f, level, true
		}
	}
	return f, 0, false
}
