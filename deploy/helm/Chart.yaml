apiVersion: v2
name: weir
description: Weir, a Kafka-compatible broker
type: application
version: 0.2.0
keywords: [kafka, streaming]
