package config

// loggerTable has the settings of the broker's own log, sorted by name. Kafka has files for log4j
// instead.
var loggerTable = []Setting{
	{Name: "logger.audit.level", Type: String, Null: true, Honoured: true, Weir: true,
		Rule: &Rule{Words: []string{"INFO", "WARN", "ERROR"}},
		Doc: "The level of the audit trail: INFO for all of it, WARN for only failed authentications, " +
			"ERROR for nothing. If unset, the root logger's level applies."},
	{Name: "logger.format", Type: String, Default: "text", Honoured: true, Weir: true,
		Rule: &Rule{Words: []string{"text", "json"}},
		Doc:  "The format of log lines: text, as key=value, or json, one object per line."},
	{Name: "logger.level", Type: String, Default: "INFO", Honoured: true, Weir: true,
		Rule: &Rule{Words: []string{"DEBUG", "INFO", "WARN", "ERROR"}},
		Doc: "Log lines below this level are omitted. Clients can change the levels of single " +
			"loggers while the broker runs."},
}
