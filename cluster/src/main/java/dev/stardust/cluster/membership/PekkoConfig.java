package dev.stardust.cluster.membership;

import com.typesafe.config.Config;
import com.typesafe.config.ConfigFactory;
import com.typesafe.config.ConfigUtil;
import dev.stardust.cluster.protocol.ClusterMessage;
import dev.stardust.cluster.protocol.StableCborSerializer;
import java.util.List;
import java.util.Map;
import org.apache.pekko.actor.Address;

/**
 * Builds a node's Pekko configuration. It overrides the defaults that do not suit a process whose VMs outlive its actor
 * system.
 */
public final class PekkoConfig {
    private static final Config FIXED = ConfigFactory.parseString(
            """
            pekko {
              loggers = ["org.apache.pekko.event.slf4j.Slf4jLogger"]
              logging-filter = "org.apache.pekko.event.slf4j.Slf4jLoggingFilter"
              loglevel = INFO
              log-dead-letters = off
              jvm-exit-on-fatal-error = off
              # Artery's hook would close the connections at SIGTERM, before the node can leave the cluster through them.
              jvm-shutdown-hooks = off
              # Unused, and its classes are generated at run time, which slows the start.
              java-flight-recorder.enabled = off

              actor {
                provider = cluster
                allow-java-serialization = off
                warn-about-java-serializer-usage = on
                # Actors only make decisions. By default, each of these grows to 64 threads on a large host.
                default-dispatcher.fork-join-executor.parallelism-max = 16
                internal-dispatcher.fork-join-executor.parallelism-max = 8
              }

              # Our timers are in seconds, so a finer tick would only wake an idle host more often.
              scheduler.tick-duration = 50ms

              remote.artery {
                transport = tcp
                advanced.maximum-frame-size = 256 KiB
                advanced.maximum-large-frame-size = 2 MiB
                # Drop quarantined associations soon. A restarted node has a new actor system.
                advanced.stop-quarantined-after-idle = 60s
                # If a message arrives before its actor has started, Artery's table maps that path to dead letters,
                # and drops all later messages from that sender to the actor.
                advanced.compression.actor-refs.max = off
              }

              cluster {
                jmx.enabled = off
                # With a finer tick than the system's, the cluster would run a timer thread of its own.
                scheduler.tick-duration = 50ms
                # The cluster state decides which hosts are dead. Pekko only reports unreachable ones.
                down-all-when-unstable = off
                # How long the oldest live host waits for others before it founds a Pekko cluster.
                seed-node-timeout = 8s
                retry-unsuccessful-join-after = 3s
                # On a busy host with two cores, a process can stall for seconds.
                failure-detector.heartbeat-interval = 1s
                failure-detector.acceptable-heartbeat-pause = 6s
                failure-detector.threshold = 10.0
                gossip-interval = 1s
              }

              # The process outlives its actor systems: virtual machines depend on it.
              coordinated-shutdown {
                exit-jvm = off
                run-by-jvm-shutdown-hook = off
                run-by-actor-system-terminate = on
                terminate-actor-system = on
                # A node whose peers are dead does not wait long for them to acknowledge that it leaves.
                phases.cluster-leave.timeout = 5s
                phases.cluster-exiting.timeout = 5s
                phases.cluster-exiting-done.timeout = 3s
              }
            }
            """);

    private PekkoConfig() {}

    /**
     * Returns the complete configuration of an actor system.
     *
     * @param self the address that this node listens on and advertises
     * @param seedNodes see {@link HostDirectory#seedNodes}
     */
    public static Config of(HostAddress self, List<Address> seedNodes) {
        return ConfigFactory.parseMap(Map.of(
                        "pekko.remote.artery.canonical.hostname", self.host(),
                        "pekko.remote.artery.canonical.port", self.arteryPort(),
                        "pekko.cluster.seed-nodes",
                                seedNodes.stream().map(Address::toString).toList(),
                        "pekko.cluster.downing-provider-class", RegistryDowning.class.getName(),
                        "pekko.actor.serializers.stardust", StableCborSerializer.class.getName(),
                        "pekko.actor.serialization-bindings",
                                Map.of(ConfigUtil.quoteString(ClusterMessage.class.getName()), "stardust")))
                .withFallback(FIXED)
                .withFallback(ConfigFactory.defaultReference());
    }
}
