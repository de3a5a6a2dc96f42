package dev.stardust.ops.client;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.List;
import java.util.Map;

/** The configuration of a new VM. It is immutable: each method returns a changed copy. */
public final class VmConfig {
    private final ObjectNode fields;

    private VmConfig(ObjectNode fields) {
        this.fields = fields;
    }

    /** Starts a configuration. The name has 1 to 40 characters from a-z, 0-9 and -. */
    public static VmConfig named(String name) {
        return new VmConfig(NodeApi.JSON.createObjectNode().put("name", name));
    }

    /** Boots an image that the cluster already has. {@link StardustClient#pull} gets one from an image registry. */
    public VmConfig image(String image) {
        return with("image", image);
    }

    /** Sets the guest's RAM (default: 128 MiB). */
    public VmConfig memoryMib(int mib) {
        return with("memory", mib + "MiB");
    }

    /** Sets the number of vCPUs (default: 1). */
    public VmConfig cpus(int cpus) {
        return with("cpus", cpus);
    }

    /** Sets the main command (default: the image's). The VM stops when the command exits. */
    public VmConfig command(String... command) {
        return with("command", command);
    }

    /** Sets the arguments of the image's entry point, in place of its default arguments. */
    public VmConfig args(String... args) {
        return with("args", args);
    }

    /** Sets environment variables for commands in the guest. */
    public VmConfig env(Map<String, String> variables) {
        return with("env", variables);
    }

    /** Sets the VM's labels. */
    public VmConfig labels(Map<String, String> labels) {
        return with("labels", labels);
    }

    /** Gives the VM a NAT network (default: none), and publishes any ports, such as {@code "8080:80"}. */
    public VmConfig network(String... ports) {
        return with("networks", List.of(Map.of("ports", ports)));
    }

    /**
     * Adds ports to publish, as {@code run -p} takes them. {@code "5432"} gets a free port of 127.0.0.1, {@code
     * "0.0.0.0::5432"} a free port on all addresses, and {@code "8080:80"} port 8080. A VM without a network gets the default
     * one.
     */
    public VmConfig publish(String... ports) {
        ObjectNode copy = fields.deepCopy();
        List.of(ports).forEach(copy.withArrayProperty("ports")::add);
        return new VmConfig(copy);
    }

    /** Publishes each port that the image exposes on a free port of 127.0.0.1. */
    public VmConfig publishAll() {
        return with("publishAll", true);
    }

    /** Makes the cluster remove the VM after this time, also if your program has been killed (default: never). */
    public VmConfig ttl(Duration ttl) {
        return with("ttlS", Ttl.seconds(ttl));
    }

    /** Puts the VM to sleep when it has been idle for this long, from 1 s to 24 h (default: never). */
    public VmConfig idleTimeout(Duration timeout) {
        return with("idleTimeout", timeout.toSeconds() + "s");
    }

    /** Runs the VM on this host (default: the scheduler chooses). */
    public VmConfig host(String host) {
        return with("host", host);
    }

    /** Sets any field of a VM in a deployment file to a string, number, boolean, list or map. */
    public VmConfig with(String field, Object value) {
        return new VmConfig(fields.deepCopy().set(field, NodeApi.JSON.valueToTree(value)));
    }

    JsonNode json() {
        return fields;
    }
}
