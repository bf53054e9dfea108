import java.io.File;
import java.io.FileWriter;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.zookeeper.server.ServerCnxnFactory;
import org.apache.zookeeper.server.ZooKeeperServer;

/**
 * Runs ZooKeeper, a broker and the clients once, in the directory given as the argument.
 * test/setup stores the classes that this loads in a class data sharing archive.
 */
public class Warm {
    public static void main(String[] args) throws Exception {
        File dir = new File(args[0]);
        InetAddress loopback = InetAddress.getByName("127.0.0.1");
        ServerCnxnFactory zk = ServerCnxnFactory.createFactory(new InetSocketAddress(loopback, 0), 0);
        zk.startup(new ZooKeeperServer(dir, dir, 2000));
        String address;
        try (ServerSocket free = new ServerSocket(0, 1, loopback)) {
            address = "127.0.0.1:" + free.getLocalPort();
        }
        File properties = new File(dir, "server.properties");
        try (FileWriter out = new FileWriter(properties)) {
            out.write(String.join("\n", "listeners=PLAINTEXT://" + address, "log.dirs=" + dir + "/data",
                "zookeeper.connect=127.0.0.1:" + zk.getLocalPort(), "offsets.topic.replication.factor=1",
                "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"));
        }
        new Thread(() -> kafka.Kafka.main(new String[] {properties.getPath()})).start();

        Map<String, Object> config = Map.of("bootstrap.servers", address, "group.id", "g",
            "auto.offset.reset", "earliest", "default.api.timeout.ms", 240000);
        try (Admin admin = Admin.create(config);
            KafkaProducer<String, String> producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
            KafkaConsumer<String, String> consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            admin.createTopics(List.of(new NewTopic("t", 1, (short) 1))).all().get();
            producer.send(new ProducerRecord<>("t", "v")).get();
            consumer.subscribe(List.of("t"));
            consumer.poll(Duration.ofMinutes(1));
        }
        Runtime.getRuntime().halt(0);
    }
}
