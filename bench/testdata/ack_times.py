"""Arguments: brokers, topic, partition. Prints the time of each acknowledgement."""
import sys
import time

from confluent_kafka import Producer


def delivered(error, _):
    if error is None:
        print("ack", int(time.time() * 1000), flush=True)


producer = Producer({"bootstrap.servers": sys.argv[1]})
while True:
    producer.produce(sys.argv[2], bytes(100), partition=int(sys.argv[3]), on_delivery=delivered)
    while len(producer):
        producer.poll(0.01)
    time.sleep(0.01)
