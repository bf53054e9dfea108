import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.flink.api.common.JobID;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.ListState;
import org.apache.flink.api.common.state.ListStateDescriptor;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.source.legacy.SourceFunction;

/**
 * FlinkNumbers BOOTSTRAP TOPIC [OPTION=VALUE...] writes 0, 1, 2 and so on through Flink's exactly-once sink. It takes commands from
 * standard input: a number, below which it writes; "checkpoint"; and "fail", which restores the latest checkpoint.
 * The options are Flink's, and "sink", which is the uid and the transactional id prefix of the sink.
 */
public class FlinkNumbers {
    static volatile long limit;
    static final AtomicBoolean fail = new AtomicBoolean();

    public static void main(String[] args) throws Exception {
        Configuration config = new Configuration();
        for (String key : List.of("rest.bind-address", "rest.address", "jobmanager.bind-host", "taskmanager.bind-host")) {
            config.setString(key, "127.0.0.1");
        }
        config.setString("rest.bind-port", "0");
        config.setString("restart-strategy.type", "fixed-delay");
        config.setString("restart-strategy.fixed-delay.attempts", "1000");
        // A busy machine must not restart the job.
        config.setString("heartbeat.timeout", "10 min");
        config.setString("pekko.ask.timeout", "10 min");
        for (String option : List.of(args).subList(2, args.length)) {
            config.setString(option.split("=", 2)[0], option.split("=", 2)[1]);
        }
        String sinkName = config.getString("sink", args[1]);

        StreamExecutionEnvironment env = new StreamExecutionEnvironment(config);
        env.setParallelism(1);
        env.enableCheckpointing(Duration.ofDays(10_000).toMillis()); // in effect, only on command
        env.addSource(new Numbers()).uid("source").sinkTo(sink(args[0], args[1], sinkName)).uid(sinkName);

        try (MiniCluster cluster = new MiniCluster(new MiniClusterConfiguration.Builder().setConfiguration(config).build())) {
            cluster.start();
            JobID job = cluster.submitJob(env.getStreamGraph().getJobGraph()).get().getJobID();
            BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
            for (String command = commands.readLine(); command != null; command = commands.readLine()) {
                switch (command) {
                    case "checkpoint" -> cluster.triggerCheckpoint(job).get();
                    case "fail" -> fail.set(true);
                    default -> limit = Long.parseLong(command);
                }
            }
        }
    }

    static KafkaSink<String> sink(String bootstrap, String topic, String prefix) {
        return KafkaSink.<String>builder()
            .setBootstrapServers(bootstrap)
            .setRecordSerializer(KafkaRecordSerializationSchema.builder()
                .setTopic(topic)
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix(prefix)
            .setProperty("transaction.timeout.ms", "900000")
            .setProperty("max.block.ms", "600000")
            .build();
    }

    static class Numbers implements SourceFunction<String>, CheckpointedFunction {
        private transient ListState<Long> state;
        private long next;
        private volatile boolean canceled;

        @Override
        public void initializeState(FunctionInitializationContext context) throws Exception {
            state = context.getOperatorStateStore().getListState(new ListStateDescriptor<>("next", Long.class));
            for (long stored : state.get()) {
                next = stored;
            }
        }

        @Override
        public void snapshotState(FunctionSnapshotContext context) throws Exception {
            state.update(List.of(next));
        }

        @Override
        public void run(SourceContext<String> context) throws Exception {
            while (!canceled) {
                if (fail.getAndSet(false)) {
                    throw new IllegalStateException("failing on command");
                }
                synchronized (context.getCheckpointLock()) {
                    while (next < limit) {
                        context.collect(Long.toString(next));
                        next++;
                    }
                    context.getCheckpointLock().wait(20);
                }
            }
        }

        @Override
        public void cancel() {
            canceled = true;
        }
    }
}
