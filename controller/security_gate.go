package controller

// SecurityVersion is the feature of metadata that holds access control entries, SCRAM credentials
// and delegation tokens. The first of them finalizes it.
const SecurityVersion = "weir.security.version"

// withSecurityFeature finalizes the feature if these are the first records that need it.
func (m *featureTable) withSecurityFeature(records []Record) []Record {
	if m.Feature(SecurityVersion) == 0 && len(records) > 0 {
		return append([]Record{&FeatureLevelRecord{Name: SecurityVersion, Level: 1}}, records...)
	}
	return records
}

// holdsSecurity reports whether the metadata has records that need the feature.
func (s *security) holdsSecurity() bool {
	return s.acls.size+s.scram.size+s.tokens.size > 0
}
