import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.ConfigResource;

/** Describes the configs of two topics in one request, and lists all ACLs. */
public class ListTheRest {
    public static void main(String[] args) throws Exception {
        try (Admin admin = Admin.create(Map.<String, Object>of("bootstrap.servers", args[0]))) {
            var topics = List.of(new ConfigResource(ConfigResource.Type.TOPIC, "moving"), new ConfigResource(ConfigResource.Type.TOPIC, "usual"));
            for (var result : admin.describeConfigs(topics).values().entrySet()) {
                String topic = result.getKey().name();
                try {
                    System.out.println(topic + ": " + result.getValue().get().get("retention.ms").value());
                } catch (ExecutionException e) {
                    System.out.println(topic + ": " + e.getCause().getClass().getSimpleName());
                }
            }

            var acls = admin.describeAcls(AclBindingFilter.ANY).values().get();
            System.out.println("acls: " + acls.stream().map(acl -> acl.entry().principal()).toList());
        }
    }
}
