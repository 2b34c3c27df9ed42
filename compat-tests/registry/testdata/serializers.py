"""Registers, reads and evolves schemas with Confluent's serializers for Python.

Usage: serializers.py BOOTSTRAP REGISTRY [CA_FILE TOKEN]. Prints a line for each result.
"""
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

BOOTSTRAP, REGISTRY, *SECURITY = sys.argv[1:]
registry_config = {"url": REGISTRY}
if SECURITY:
    registry_config.update({
        "ssl.ca.location": SECURITY[0],
        "bearer.auth.credentials.source": "STATIC_TOKEN",
        "bearer.auth.token": SECURITY[1],
        # The client requires these for Confluent Cloud.
        "bearer.auth.logical.cluster": "unused",
        "bearer.auth.identity.pool.id": "unused",
    })
registry = SchemaRegistryClient(registry_config)


def produce(topic, value):
    """Produces a value, and returns the error or None."""
    errors = []
    producer = Producer({"bootstrap.servers": BOOTSTRAP})
    producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error))
    producer.flush(60)
    return errors[0]


def consume(topic, count):
    """Returns the values of the first records of a topic."""
    consumer = Consumer({
        "bootstrap.servers": BOOTSTRAP,
        "group.id": "python-" + topic,
        "auto.offset.reset": "earliest",
    })
    consumer.subscribe([topic])
    values = []
    while len(values) < count:
        message = consumer.poll(60)
        if message is None:
            raise TimeoutError(f"{len(values)} of {count} records of {topic}")
        if message.error():
            raise KafkaException(message.error())
        values.append(message.value())
    consumer.close()
    return values


def try_format(topic, serializers, deserializer, values, broken):
    """Writes a value with each version of a schema, and reads them with the latest one."""
    context = SerializationContext(topic, MessageField.VALUE)
    for serializer, value in zip(serializers, values):
        error = produce(topic, serializer(value, context))
        if error is not None:
            raise KafkaException(error)
    for value in consume(topic, len(values)):
        print(topic, "read", deserializer(value, context))
    subject = topic + "-value"
    print(topic, "versions", registry.get_versions(subject))
    try:
        registry.register_schema(subject, broken)
        print(topic, "accepts an incompatible schema")
    except SchemaRegistryError as error:
        print(topic, "refuses with", error.http_status_code)
    error = produce(topic, b"no schema")
    print(topic, "text", "accepted" if error is None else error.name())


def avro():
    first = """{"type": "record", "name": "Order", "namespace": "shop",
        "fields": [{"name": "id", "type": "int"}]}"""
    second = """{"type": "record", "name": "Order", "namespace": "shop",
        "fields": [{"name": "id", "type": "int"}, {"name": "note", "type": "string", "default": "none"}]}"""
    broken = second.replace('"int"', '"bytes"')
    try_format(
        "python-avro",
        [AvroSerializer(registry, first), AvroSerializer(registry, second)],
        AvroDeserializer(registry, second),
        [{"id": 1}, {"id": 2, "note": "café"}],
        Schema(broken, "AVRO"),
    )


def json():
    first = """{"title": "Order", "type": "object", "additionalProperties": false,
        "properties": {"id": {"type": "integer"}}}"""
    second = """{"title": "Order", "type": "object", "additionalProperties": false,
        "properties": {"id": {"type": "integer"}, "note": {"type": "string"}}}"""
    broken = second.replace('"integer"', '"boolean"')
    try_format(
        "python-json",
        [JSONSerializer(first, registry), JSONSerializer(second, registry)],
        JSONDeserializer(second, schema_registry_client=registry),
        [{"id": 1}, {"id": 2, "note": "café"}],
        Schema(broken, "JSON"),
    )


def order_class(*fields):
    """Returns the class of a message, without running protoc."""
    file = descriptor_pb2.FileDescriptorProto(
        name="order.proto", package="shop", syntax="proto3",
        dependency=["google/protobuf/timestamp.proto"])
    message = file.message_type.add(name="Order")
    for number, (name, kind) in enumerate(fields, 1):
        message.field.add(name=name, number=number, type=kind, label=1)
    message.field.add(name="at", number=9, type=11, label=1, type_name=".google.protobuf.Timestamp")
    pool = descriptor_pool.DescriptorPool()
    from google.protobuf import timestamp_pb2
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


def protobuf():
    first = order_class(("id", 5))
    second = order_class(("id", 5), ("note", 9))
    settings = {"use.deprecated.format": False}
    deserializer = ProtobufDeserializer(second, settings, schema_registry_client=registry)
    try_format(
        "python-protobuf",
        [ProtobufSerializer(first, registry, settings), ProtobufSerializer(second, registry, settings)],
        lambda value, context: str(deserializer(value, context)).split(),
        [first(id=1), second(id=2, note="tea")],
        Schema('syntax = "proto3"; package shop; message Order { string id = 1; }', "PROTOBUF"),
    )


avro()
json()
protobuf()
