package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// auditRules has the API keys with administrative changes. A test lists all other keys.
var auditRules = map[kmsg.Key]auditRule{
	kmsg.OffsetCommit:              changesBy(auditOffsetCommit).when(mayResetOffsets),
	kmsg.LeaveGroup:                changesBy(auditLeaveGroup).when(removesOthers),
	kmsg.CreateTopics:              changesBy(auditCreateTopics),
	kmsg.DeleteTopics:              changesBy(auditDeleteTopics),
	kmsg.DeleteRecords:             changesBy(auditDeleteRecords),
	kmsg.WriteTxnMarkers:           changesBy(auditTxnMarkers).when(isNotFromCoordinator),
	kmsg.CreateACLs:                changesBy(auditCreateACLs),
	kmsg.DeleteACLs:                changesBy(auditDeleteACLs),
	kmsg.AlterConfigs:              changesBy(auditAlterConfigs),
	kmsg.AlterReplicaLogDirs:       changesBy(auditLogDirs),
	kmsg.DescribeLogDirs:           changesBy(auditScrub).when(startsScrub),
	kmsg.CreatePartitions:          changesBy(auditCreatePartitions),
	kmsg.CreateDelegationToken:     changesBy(auditCreateToken),
	kmsg.RenewDelegationToken:      changesBy(auditRenewToken),
	kmsg.ExpireDelegationToken:     changesBy(auditExpireToken),
	kmsg.DeleteGroups:              changesBy(auditDeleteGroups),
	kmsg.ElectLeaders:              changesBy(auditElections),
	kmsg.IncrementalAlterConfigs:   changesBy(auditIncrementalConfigs),
	kmsg.AlterPartitionAssignments: changesBy(auditReassignments),
	kmsg.OffsetDelete:              changesBy(auditOffsetDelete),
	kmsg.AlterClientQuotas:         changesBy(auditQuotas),
	kmsg.AlterUserSCRAMCredentials: changesBy(auditSCRAM),
	kmsg.UpdateFeatures:            changesBy(auditFeatures),
	kmsg.UnregisterBroker:          changesBy(auditUnregisterBroker),
	kmsg.AddRaftVoter:              changesBy(auditAddVoter),
	kmsg.RemoveRaftVoter:           changesBy(auditRemoveVoter),
	kmsg.AlterShareGroupOffsets:    changesBy(auditAlterShareOffsets),
	kmsg.DeleteShareGroupOffsets:   changesBy(auditDeleteShareOffsets),
	kmsg.UnregisterController:      changesBy(auditUnregisterController),
}

func onlyValidates(q kmsg.Request) bool {
	switch q := q.(type) {
	case *kmsg.CreateTopicsRequest:
		return q.ValidateOnly
	case *kmsg.CreatePartitionsRequest:
		return q.ValidateOnly
	case *kmsg.AlterConfigsRequest:
		return q.ValidateOnly
	case *kmsg.IncrementalAlterConfigsRequest:
		return q.ValidateOnly
	case *kmsg.AlterClientQuotasRequest:
		return q.ValidateOnly
	case *kmsg.UpdateFeaturesRequest:
		return q.ValidateOnly
	}
	return false
}
