package decision

// Decide returns what a node does about another cluster.
func Decide(f Facts) Action {
	if !f.IsCompatible {
		return Ignore
	}
	// lost.data.directories may still list the data that a node has left or taken back. It moves a member only once, or
	// the two clusters would call the node back and forth forever.
	isConfigSpent := f.HasMoved && f.State == Member
	f.OwnDirsGivenUp = f.OwnDirsGivenUp && !isConfigSpent
	switch e := f.Evidence.(type) {
	case JoinRequest:
		e.LostDirsGivenUp = e.LostDirsGivenUp && !isConfigSpent
		return f.onJoinRequest(e)
	case MovedVoters:
		return f.onMovedVoters(e)
	}
	return Ignore
}

func (f Facts) onJoinRequest(r JoinRequest) Action {
	knowsOther := f.IsConfigured || r.SharesZooKeeper
	mayContinue := f.PolicyContinues || r.LostDirsGivenUp
	// A cluster with an active controller admits an empty node in the usual way.
	needsRecovery := r.NoQuorum && (mayContinue || knowsOther)
	switch {
	case !f.isAddressee(r):
		return Ignore
	case f.hasNoMetadata() && needsRecovery:
		return f.awaitOther()
	case !f.canLeave():
		return Ignore
	case f.OwnDirsGivenUp:
		return SetAside
	case f.Other != Older:
		return LetOtherJoin
	case !f.isFresh(knowsOther):
		return NeedsOwnDirs
	case mayContinue:
		return SetAside
	}
	// An operator must restart the node to give anything up. It may then be empty again, or no longer fresh.
	return NeedsAllDirs
}

// awaitOther makes a node without metadata wait for the other cluster. Only a restart undoes whatever its start has begun.
func (f Facts) awaitOther() Action {
	awaitsOlder := f.State == Empty && f.Other == Newer
	switch {
	case f.State == Empty && f.Other == Same:
		return Await
	case awaitsOlder, f.State == Electing:
		return Ignore
	case f.State == Leaderless && f.HasLogEntries:
		return SetAside
	}
	return Restart
}

func (f Facts) onMovedVoters(v MovedVoters) Action {
	// A newer cluster first gets the chance to join this one.
	hasPrecedence := f.Other == Older || v.HasWaited
	takesDataBack := v.HaveQuorum && v.HasSetAside && hasPrecedence
	yields := f.Other == Older && f.isFresh(f.IsConfigured)
	switch {
	case !f.canLeave():
		return Ignore
	case f.OwnDirsGivenUp:
		return SetAside
	case f.PolicyContinues && (takesDataBack || yields):
		return SetAside
	}
	return NeedsOwnDirs
}

// isAddressee reports whether this node is the member that the sender misses.
func (f Facts) isAddressee(r JoinRequest) bool {
	expectsSender := f.hasNoMetadata() && (f.IsConfigured || f.Other == Same)
	// Without node.id, the id is a default or that of another cluster.
	adoptsID := !r.HasNodeID && (r.SharesZooKeeper || expectsSender)
	return r.AddressMatches && (r.IDMatches || adoptsID)
}

func (f Facts) hasNoMetadata() bool {
	return f.State == Empty || f.State == Electing || f.State == Leaderless
}

// canLeave reports whether the node is a member of a cluster with another origin, and can set its data aside.
func (f Facts) canLeave() bool {
	hasOtherOrigin := f.Other == Older || f.Other == Newer
	return f.State == Member && hasOtherOrigin && f.CanSetAside
}

// isFresh reports whether a member has so little data that it yields to an older cluster.
func (f Facts) isFresh(knowsOther bool) bool {
	isJustBootstrapped := f.StartedEmpty && f.IsYoung
	isLikelyMistake := isJustBootstrapped && (f.IsExpendable || knowsOther)
	return f.IsUnused || isLikelyMistake
}
