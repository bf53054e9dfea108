import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Arguments: brokers, topic, partition. Prints the time of each acknowledgement. */
public class AckTimes {
    public static void main(String[] args) throws Exception {
        var bytes = new ByteArraySerializer();
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", args[0]), bytes, bytes);
        while (true) {
            producer.send(new ProducerRecord<>(args[1], Integer.parseInt(args[2]), null, new byte[100])).get();
            System.out.println("ack " + System.currentTimeMillis());
            Thread.sleep(10);
        }
    }
}
