"""Prints the fields of a topic's first two records, and appends both again with Confluent's serializer.

Usage: read_types.py BOOTSTRAP REGISTRY FORMAT TOPIC. The second record has its schema id in a header.
"""
import base64
import importlib
import json
import sys
import uuid

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    SchemaRegistryClient,
    header_schema_id_serializer,
    prefix_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer, protobuf_to_decimal
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from google.protobuf.message import Message

BOOTSTRAP, REGISTRY, FORMAT, TOPIC = sys.argv[1:]
registry = SchemaRegistryClient({"url": REGISTRY})


def message_class() -> type[Message]:
    """Returns what protoc would generate from the registered schema."""
    schema = registry.get_latest_version(TOPIC + "-value", fmt="serialized").schema
    file = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(schema.schema_str))
    for name in file.dependency:
        if name.startswith("google/"):
            importlib.import_module(name.replace(".proto", "_pb2").replace("/", "."))
    added = descriptor_pool.Default().AddSerializedFile(file.SerializeToString())
    return message_factory.GetMessageClass(added.message_types_by_name["All"])


def describe(value: object) -> str:
    if isinstance(value, Message) and value.DESCRIPTOR.full_name == "confluent.type.Decimal":
        value = protobuf_to_decimal(value)
    if isinstance(value, uuid.UUID):  # older versions of fastavro return the bytes of a fixed UUID
        value = value.bytes
    return value.hex() if isinstance(value, bytes) else " ".join(str(value).split())


def compact(value: object) -> str:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


consumer = Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": TOPIC})
consumer.assign([TopicPartition(TOPIC, 0, 0)])
producer = Producer({"bootstrap.servers": BOOTSTRAP})
for record, write_id in zip(consumer.consume(2, 60), [prefix_schema_id_serializer, header_schema_id_serializer]):
    config = {"auto.register.schemas": False, "use.latest.version": True, "schema.id.serializer": write_id}
    if FORMAT == "avro":
        read, write = AvroDeserializer(registry), AvroSerializer(registry, conf=config)
    elif FORMAT == "json":
        read = JSONDeserializer(None, schema_registry_client=registry)
        write = JSONSerializer(None, registry, conf=config, json_encode=compact)
    else:
        # The serializer cannot load a schema that imports google/type/decimal.proto, so it registers its own.
        config = {"schema.id.serializer": write_id}
        read, write = ProtobufDeserializer(message_class()), ProtobufSerializer(message_class(), registry, config)
    value = read(record.value(), SerializationContext(TOPIC, MessageField.VALUE, record.headers()))
    for _, field in value.ListFields() if FORMAT == "protobuf" else value.items():
        print(describe(field))
    context = SerializationContext(TOPIC, MessageField.VALUE, [])
    producer.produce(TOPIC, write(value, context), headers=context.headers)
consumer.close()
sys.exit(producer.flush(60))
