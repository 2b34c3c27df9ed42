// Package readonly is a filter that lets clients read, and denies requests that change topics,
// records, configs, ACLs or the cluster with CLUSTER_AUTHORIZATION_FAILED. Members of groups join and
// commit, unless Config.Groups is set. Any other change of a group or its offsets gets
// GROUP_AUTHORIZATION_FAILED, unless Config.WritableGroups lists the group.
package readonly
