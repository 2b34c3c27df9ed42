package config

// metricsTable has the settings of metrics, quotas and telemetry, sorted by name.
var metricsTable = []Setting{
	{Name: "client.quota.callback.class", Type: Class, Null: true, Needless: noClasses,
		Doc: "The Java class that computes client quotas. Weir loads no Java classes and " +
			"ignores this."},
	{Name: "kafka.metrics.polling.interval.secs", Type: Int, Default: "10", Rule: &atLeast1,
		Needless: noClasses,
		Doc: "How often Java metrics reporters are polled. Weir loads no Java classes and " +
			"ignores this."},
	{Name: "kafka.metrics.reporters", Type: List, Needless: noClasses,
		Doc: "Java metrics reporters of the old kind. Weir loads no Java classes and ignores this."},
	{Name: "metric.reporters", Type: List, Default: "org.apache.kafka.common.metrics.JmxReporter",
		Update: ClusterWide, Needless: noClasses,
		Doc: "The Java classes that report metrics. Weir loads no Java classes and ignores this."},
	{Name: "metrics.num.samples", Type: Int, Default: "2", Rule: &atLeast1,
		Doc: "Number of samples from which metrics are computed."},
	{Name: "metrics.partitions.enable", Type: Boolean, Default: "true", Honoured: true, Weir: true,
		Doc: "Include per-partition metrics in /metrics. They make the response large on a broker " +
			"with many partitions."},
	{Name: "metrics.recording.level", Type: String, Default: "INFO",
		Doc: "The level of detail of metrics: INFO, DEBUG or TRACE."},
	{Name: "metrics.sample.window.ms", Type: Long, Default: "30000", Rule: &atLeast1,
		Doc: "Duration of each sample of a metric."},
	{Name: "quota.window.num", Type: Int, Default: "11", Honoured: true, Rule: &atLeast1,
		Doc: "Number of samples that measure client quotas."},
	{Name: "quota.window.size.seconds", Type: Int, Default: "1", Honoured: true, Rule: &atLeast1,
		Doc: "Duration of each sample that measures client quotas."},
	{Name: "telemetry.max.bytes", Type: Int, Default: "1048576", Honoured: true, Rule: &atLeast1,
		Doc: "Maximum size of the metrics that a client pushes in one request."},
}
