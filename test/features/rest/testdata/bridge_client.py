"""Sends a JSON and a binary record with kafka-bridge-client: bridge_client.py URL TOPIC [URL TOPIC]...

The library logs each rejection's status to standard error.
"""

import sys

from kafka_bridge_client import KafkaBridgeProducer, Message
from kafka_bridge_client.exceptions import KafkaBridgeResourceException


def send(url: str, topic: str) -> str:
    producer = KafkaBridgeProducer(url, timeout=120)
    try:
        producer.send(topic, Message(key="a", value="one"))
        producer.sends(topic, [Message(key="b", value=b"two")], binary=True)
    except KafkaBridgeResourceException:
        return "rejected"
    return "sent"


if __name__ == "__main__":
    print(*map(send, sys.argv[1::2], sys.argv[2::2]))
