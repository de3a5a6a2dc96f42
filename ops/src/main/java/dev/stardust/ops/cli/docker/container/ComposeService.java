package dev.stardust.ops.cli.docker.container;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.ops.cli.docker.http.DockerException;
import dev.stardust.ops.cli.docker.http.Json;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Rewrites a container's settings as a Compose service, whose translation then uses, reports or refuses each key. */
final class ComposeService {
    /** The fields of {@code Config} and {@code HostConfig} whose values Compose takes unchanged, with their keys. */
    private static final Map<String, String> SAME = Stream.of(
                    """
            Hostname=hostname Domainname=domainname User=user WorkingDir=working_dir Tty=tty OpenStdin=stdin_open
            StopSignal=stop_signal MacAddress=mac_address Memory=mem_limit MemoryReservation=mem_reservation
            CpuShares=cpu_shares CpuQuota=cpu_quota CpuPeriod=cpu_period CpusetCpus=cpuset CpuCount=cpu_count
            ReadonlyRootfs=read_only Privileged=privileged CapAdd=cap_add CapDrop=cap_drop SecurityOpt=security_opt Init=init
            Sysctls=sysctls ShmSize=shm_size ExtraHosts=extra_hosts Dns=dns DnsOptions=dns_opt DnsSearch=dns_search
            GroupAdd=group_add IpcMode=ipc PidMode=pid UTSMode=uts UsernsMode=userns_mode CgroupnsMode=cgroup
            CgroupParent=cgroup_parent Devices=devices DeviceRequests=gpus OomKillDisable=oom_kill_disable
            OomScoreAdj=oom_score_adj PidsLimit=pids_limit MemorySwap=memswap_limit Runtime=runtime StorageOpt=storage_opt
            Annotations=annotations"""
                            .split("\\s"))
            .map(pair -> pair.split("="))
            .collect(Collectors.toUnmodifiableMap(pair -> pair[0], pair -> pair[1]));

    /** The fields that other code handles, or that concern only the client. */
    private static final Set<String> HANDLED = Set.of(
            """
            Image Labels Env Cmd Entrypoint Healthcheck StopTimeout ExposedPorts Volumes AttachStdin AttachStdout AttachStderr
            StdinOnce ArgsEscaped Shell OnBuild NetworkDisabled Binds Mounts Tmpfs PortBindings PublishAllPorts NetworkMode
            AutoRemove RestartPolicy NanoCpus Ulimits LogConfig ConsoleSize ContainerIDFile"""
                    .split("\\s"));

    private static final long NANOS = 1_000_000_000;

    private ComposeService() {}

    /** Returns the service without its networks and volumes. */
    static ObjectNode of(Container container) {
        ObjectNode service = Json.object().put("image", "image");
        Stream.of(container.config, container.hostConfig)
                .flatMap(settings -> settings.properties().stream())
                .filter(field -> !Json.isUnset(field.getValue()) && !HANDLED.contains(field.getKey()))
                .filter(field -> !isDefault(field.getKey(), field.getValue().asText()))
                .sorted(Map.Entry.comparingByKey())
                .forEach(field -> service.set(keyOf(field.getKey()), field.getValue()));
        service.set("entrypoint", Json.of(container.command()));
        service.set("environment", Json.of(ContainerRequest.variables(container.config.path("Env"))));
        ArrayNode tmpfs = service.putArray("tmpfs");
        ContainerRequest.tmpfs(container)
                .forEach((path, options) -> tmpfs.add(options.isEmpty() ? path : path + ":" + options));
        JsonNode host = container.hostConfig;
        if (host.path("NanoCpus").asLong() > 0) {
            service.put("cpus", wholes(host.get("NanoCpus")));
        }
        if (container.config.hasNonNull("StopTimeout")) {
            service.put(
                    "stop_grace_period",
                    Lifecycle.graceS(container.config.get("StopTimeout").asInt()) + "s");
        }
        int retries = host.at("/RestartPolicy/MaximumRetryCount").asInt();
        service.put("restart", host.at("/RestartPolicy/Name").asText("") + (retries > 0 ? ":" + retries : ""));
        ObjectNode limits = service.putObject("ulimits");
        host.path("Ulimits")
                .forEach(limit -> limits.put(
                        limit.path("Name").asText(),
                        limit.path("Soft").asText() + ":" + limit.path("Hard").asText()));
        service.putObject("logging")
                .put("driver", host.at("/LogConfig/Type").asText(""))
                .set("options", Json.of(Json.texts(host.at("/LogConfig/Config"))));
        service.set("healthcheck", health(container.config.path("Healthcheck")));
        // Docker's containers keep their root disks.
        service.putObject("x-stardust").put("recreate", false);
        return service;
    }

    private static boolean isDefault(String field, String value) {
        return (field.matches("MemorySwappiness|MemorySwap|PidsLimit") && value.equals("-1"))
                || (field.matches("Isolation|CgroupnsMode|VolumeDriver") && value.matches("default|private|local"));
    }

    private static String keyOf(String field) {
        if (!SAME.containsKey(field)) {
            throw DockerException.unsupported("the container setting " + field, "remove it");
        }
        return SAME.get(field);
    }

    private static ObjectNode health(JsonNode check) {
        ObjectNode health = Json.object();
        if (Json.isUnset(check.path("Test"))) {
            return health.put("disable", true);
        }
        health.set("test", check.get("Test"));
        return health.put("interval", wholes(check.path("Interval")) + "s")
                .put("timeout", wholes(check.path("Timeout")) + "s")
                .put("start_period", wholes(check.path("StartPeriod")) + "s")
                .put("retries", check.path("Retries").asInt());
    }

    /** Converts billionths, and rounds up. */
    private static long wholes(JsonNode nanos) {
        return -Math.floorDiv(-nanos.asLong(), NANOS);
    }
}
