package config

// emulationTable has the setting for clients of other releases. Kafka has none.
var emulationTable = []Setting{
	{Name: "emulate.version", Type: String, Honoured: true, Weir: true,
		Doc: "A release of Kafka, such as 2.8, whose API versions, features and configs the broker " +
			"shows to clients. Data is unchanged, and this config can be removed at any start. " +
			"Default: the newest release."},
}
