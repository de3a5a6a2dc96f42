package dev.stardust.ops.client;

import com.fasterxml.jackson.databind.JsonNode;
import dev.stardust.ops.client.StardustException.Code;
import dev.stardust.ops.client.http.HttpTransport;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.CharacterCodingException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.regex.Pattern;

/**
 * A client of a Stardust cluster.
 *
 * <pre>{@code
 * StardustClient stardust = StardustClient.fromEnvironment();
 * stardust.deploy(Path.of("web.yaml"));
 * stardust.awaitReady("web");
 * stardust.exec("web", "touch", "/prepared").requireSuccess();
 * Snapshot prepared = stardust.snapshot("web", "prepared");
 * Vm copy = stardust.clone(prepared.name(), "copy");
 * stardust.migrate(copy.name(), "node-2");
 * }</pre>
 *
 * <p>Each method blocks until its operation has finished, or throws a {@link StardustException}. A client is immutable
 * and thread-safe, and needs no closing. Creating one sends no request.
 */
public final class StardustClient {
    private static final Duration DEFAULT_TIMEOUT = Duration.ofMinutes(10);
    private static final int MAX_NAME_LENGTH = 40;

    private final NodeApi api;
    private final Duration timeout;
    private final Duration migrationTimeout;

    private StardustClient(NodeApi api, Duration timeout, Duration migrationTimeout) {
        this.api = api;
        this.timeout = timeout;
        this.migrationTimeout = migrationTimeout;
    }

    /**
     * Creates a client from {@code STARDUST_NODE} and {@code STARDUST_TOKEN_FILE}. Both default to the node on this
     * machine, whose data directory is {@code STARDUST_DATA}, {@code /var/lib/stardust} or {@code
     * ~/.local/share/stardust}.
     */
    public static StardustClient fromEnvironment() {
        Map<String, String> environment = System.getenv();
        String usual = Files.isReadable(Path.of("/var/lib/stardust/token"))
                ? "/var/lib/stardust"
                : System.getProperty("user.home") + "/.local/share/stardust";
        Path data = Path.of(environment.getOrDefault("STARDUST_DATA", usual));
        Path address = data.resolve("address");
        return of(
                environment.getOrDefault(
                        "STARDUST_NODE",
                        Files.isReadable(address) ? read(address).strip() : "127.0.0.1:7700"),
                Path.of(environment.getOrDefault(
                        "STARDUST_TOKEN_FILE", data.resolve("token").toString())));
    }

    /**
     * Creates a client from a token file. It uses TLS if {@code authority.pem} is in the same directory.
     *
     * @param node {@code HOST:PORT} of any node. The prefix {@code https://} requires TLS. Plain HTTP to another machine
     *     needs the prefix {@code http://}.
     */
    public static StardustClient of(String node, Path tokenFile) {
        Path authority = tokenFile.resolveSibling("authority.pem");
        return over(new NodeApi(node, read(tokenFile).strip(), Files.exists(authority) ? authority : null, false));
    }

    /**
     * Creates a client from an API token.
     *
     * @param node {@code HOST:PORT} of any node
     * @param authority the cluster's own CA certificate ({@code authority.pem}), or null for plain HTTP. Any
     *     certificate that this CA has signed is accepted, whatever its host name.
     */
    public static StardustClient of(String node, String token, Path authority) {
        return over(new NodeApi(node, token.strip(), authority, authority == null));
    }

    private static StardustClient over(NodeApi api) {
        return new StardustClient(api, DEFAULT_TIMEOUT, ChronoUnit.FOREVER.getDuration());
    }

    /** Returns a client with this time limit for each call (default: 10 minutes, and none for {@link #migrate}). */
    public StardustClient withTimeout(Duration limit) {
        return new StardustClient(api, limit, limit);
    }

    /** Deploys a deployment file, and returns its VMs once they have started. */
    public List<Vm> deploy(Path file) {
        return vmsOf(job("/deployments", new NodeApi.DeploymentFile(file.toString(), read(file))));
    }

    /** Deploys the text of a deployment file, and returns its VMs once they have started. */
    public List<Vm> deployYaml(String yaml) {
        return vmsOf(job("/deployments", new NodeApi.DeploymentFile("deployment.yaml", yaml)));
    }

    /** Creates and starts one VM. Its guest may still be booting: see {@link #awaitReady}. */
    public Vm run(VmConfig config) {
        return first(vmsOf(job("/vms", config.json())));
    }

    /**
     * Returns the name in the cluster of an image such as {@code docker.io/library/redis:7}, for {@link VmConfig#image}. If the
     * cluster lacks the image, the node pulls it, without a login. The name of an image that the cluster has is returned as it
     * is.
     */
    public String pull(String reference) {
        JsonNode sought = send("GET", "/registries/seek?name=" + HttpTransport.escape(reference), null);
        if (sought.hasNonNull("image")) {
            return sought.path("image").asText();
        }
        if (!sought.path("told").asBoolean()) {
            throw new StardustException(
                    Code.NOT_FOUND,
                    "there is no image " + reference + " in the cluster: to pull it, name its registry, as in "
                            + sought.path("reference").asText());
        }
        String name = withPrefix(sought.path("name").asText());
        job("/images/pull", Map.of("reference", sought.path("reference").asText(), "name", name));
        return name;
    }

    /** A token with a prefix may create only names that have it. The name is shortened as by the CLI. */
    private String withPrefix(String name) {
        String prefix = send("GET", "/whoami", null).path("prefix").asText("");
        if (name.startsWith(prefix)) {
            return name;
        }
        String start = prefix.endsWith("-") ? prefix : prefix + "-";
        return start + name.substring(Math.max(0, start.length() + name.length() - MAX_NAME_LENGTH));
    }

    /** Uploads a bundle that is not encrypted, and starts its VM, whoever has signed it. The bundle defines the image and the command. */
    public Vm runBundle(Path bundle, VmConfig config) {
        return runBundle(bundle, config, false);
    }

    /** Like {@link #runBundle}, but fails unless a key that the node trusts has signed the bundle. */
    public Vm runTrustedBundle(Path bundle, VmConfig config) {
        return runBundle(bundle, config, true);
    }

    private Vm runBundle(Path bundle, VmConfig config, boolean trustedOnly) {
        return first(vmsOf(
                new BundleUpload(api, new Deadline(timeout, "the VM of " + bundle)).run(bundle, config, trustedOnly)));
    }

    /** Makes the cluster remove a VM after this time from now, in place of any earlier time to live. With null, the VM stays. */
    public void setTtl(String vm, Duration ttl) {
        send("POST", path("vms", vm) + "/ttl", Map.of("ttlS", ttl == null ? 0 : Ttl.seconds(ttl)));
    }

    /** Lists all VMs of the cluster. */
    public List<Vm> vms() {
        return List.of(NodeApi.read(send("GET", "/vms", null), Vm[].class));
    }

    /** Returns the current state of a VM. */
    public Vm vm(String name) {
        return NodeApi.read(send("GET", path("vms", name), null), Vm.class);
    }

    /** Waits until a VM's guest agent responds and any health check passes. Fails with CONFLICT if the VM stops. */
    public Vm awaitReady(String name) {
        return await(
                        name,
                        "be ready",
                        vm -> vm.state().isStopped()
                                || (vm.ready()
                                        && (vm.health().isEmpty() || vm.health().equals("healthy"))))
                .requireNotStopped();
    }

    /** Lists a VM's published ports. */
    public List<PublishedPort> ports(String vm) {
        return portsOf(vm, "the ports of VM " + vm).all();
    }

    /**
     * Returns the address at which this machine reaches a published TCP port of a guest. Fails with NOT_FOUND if the port is
     * not published, and with REFUSED if it listens only on the loopback address of another machine.
     */
    public InetSocketAddress address(String vm, int guestPort) {
        return portsOf(vm, "the ports of VM " + vm).address(guestPort, "tcp");
    }

    /** Like {@link #address}, for a UDP port. */
    public InetSocketAddress udpAddress(String vm, int guestPort) {
        return portsOf(vm, "the ports of VM " + vm).address(guestPort, "udp");
    }

    /**
     * Waits until a server in the guest listens on a published TCP port, and returns its {@link #address}. A server that
     * listens only on the guest's loopback does not count. The last check opens one connection and closes it. Needs the guest
     * agent, and fails with CONFLICT if the VM stops.
     */
    public InetSocketAddress awaitPort(String vm, int guestPort) {
        return portsOf(vm, "VM " + vm + " to accept connections from outside on port " + guestPort)
                .await(guestPort);
    }

    private VmPorts portsOf(String vm, String awaited) {
        return new VmPorts(api, path("vms", vm), new Deadline(timeout, awaited));
    }

    /** Returns the name of a host on this machine, whose loopback ports this program reaches. Fails with NOT_FOUND if there is none. */
    public String localHost() {
        return HostLocations.read(api, new Deadline(timeout, "the list of hosts"))
                .local()
                .orElseThrow(
                        () -> new StardustException(
                                Code.NOT_FOUND,
                                "no host of the cluster runs on this machine: run the program on a host, or publish ports on all addresses, as in publish(\"0.0.0.0::5432\")"));
    }

    /** Returns the output of a VM's main command so far, with standard error, or else the output of its console. */
    public String logs(String vm) {
        return new LogReader(api, path("vms", vm), new Deadline(timeout, "the log of VM " + vm)).all();
    }

    /**
     * Waits until a line of a VM's {@link #logs} contains a match of a regular expression, and returns that line. Earlier
     * lines count too. Fails with CONFLICT if the VM stops without such a line.
     */
    public String awaitLog(String vm, String regex) {
        return new LogReader(api, path("vms", vm), new Deadline(timeout, "VM " + vm + " to log '" + regex + "'"))
                .awaitLine(Pattern.compile(regex));
    }

    /** Waits until a VM has stopped. The result has the exit code of its main command. */
    public Vm awaitStopped(String name) {
        return await(name, "stop", vm -> vm.state().isStopped());
    }

    /**
     * Runs a program in a guest as root, without a shell, and collects up to 64 MiB of output. An exit code other than 0
     * is not an exception, but a program that cannot start is. A timeout or an interrupt kills the program.
     */
    public ExecResult exec(String vm, String... command) {
        return exec(vm, new byte[0], command);
    }

    /** Like {@link #exec(String, String...)}, with these bytes as the program's standard input. */
    public ExecResult exec(String vm, byte[] input, String... command) {
        if (command.length == 0) {
            throw new StardustException(Code.USAGE, "exec needs a program to run in VM " + vm);
        }
        return new ExecSession(api, path("vms", vm), new Deadline(timeout, command[0] + " in VM " + vm))
                .run(List.of(command), input);
    }

    /** Saves a VM's memory, devices and disks under a new name. A running VM keeps running. */
    public Snapshot snapshot(String vm, String name) {
        return NodeApi.read(job(path("vms", vm) + "/snapshots", Map.of("name", name)), Snapshot.class);
    }

    /** Like {@link #snapshot(String, String)}, but the cluster removes the snapshot after this time. */
    public Snapshot snapshot(String vm, String name, Duration ttl) {
        return NodeApi.read(
                job(path("vms", vm) + "/snapshots", Map.of("name", name, "ttlS", Ttl.seconds(ttl))), Snapshot.class);
    }

    /** Restores a VM to one of its snapshots. Its current state is first saved as an automatic snapshot. */
    public void restore(String vm, String snapshot) {
        job(path("vms", vm) + "/restore", Map.of("snapshot", snapshot));
    }

    /** Starts a new VM that continues from a snapshot, or from the current state of another VM. */
    public Vm clone(String source, String name) {
        return first(clone(source, List.of(name)));
    }

    /** Starts up to 1,000 clones of the same state. */
    public List<Vm> clone(String source, List<String> names) {
        return vmsOf(job("/clones", CloneConfig.defaults().request(source, names)));
    }

    /** Starts a clone with ports or a time to live. Closing the result removes the clone. */
    public Clone clone(String source, String name, CloneConfig config) {
        return clone(source, List.of(name), config).get(0);
    }

    /** Starts up to 1,000 such clones of the same state, and returns them in the order of {@code names}. */
    public List<Clone> clone(String source, List<String> names, CloneConfig config) {
        job("/clones", config.request(source, names));
        return names.stream().map(this::started).toList();
    }

    /** A clone that has already expired must not cost the caller the others. */
    private Clone started(String name) {
        try {
            return new Clone(this, name, idOf(name));
        } catch (StardustException e) {
            if (e.code() != Code.NOT_FOUND) {
                throw e;
            }
            return new Clone(this, name, null);
        }
    }

    String idOf(String vm) {
        return send("GET", path("vms", vm), null).path("id").asText();
    }

    /** Moves a VM to another host, live if it is running. Only {@link #withTimeout} limits the wait. */
    public Migration migrate(String vm, String host) {
        String path = path("vms", vm) + "/migrate";
        Deadline deadline = new Deadline(migrationTimeout, "POST " + path);
        return NodeApi.read(api.job("POST", path, Map.of("to", host), deadline), Migration.class);
    }

    /** Shuts a VM down through its guest agent, and waits until it has stopped. The VM keeps its disks. */
    public Vm shutDown(String vm) {
        send("POST", path("vms", vm) + "/shut-down", Map.of());
        return awaitStopped(vm);
    }

    /** Boots a stopped VM. */
    public void start(String vm) {
        send("POST", path("vms", vm) + "/start", Map.of());
    }

    /** Pauses a VM. It keeps its memory, but uses no CPU. */
    public void pause(String vm) {
        send("POST", path("vms", vm) + "/pause", Map.of());
    }

    /** Resumes a paused VM. */
    public void unpause(String vm) {
        send("POST", path("vms", vm) + "/unpause", Map.of());
    }

    /** Saves a VM to its host's disk and frees its memory, until a connection or a command wakes it. */
    public void sleep(String vm) {
        send("POST", path("vms", vm) + "/sleep", Map.of());
    }

    /** Resumes a sleeping VM. */
    public void wake(String vm) {
        send("POST", path("vms", vm) + "/wake", Map.of());
    }

    /** Removes a VM and its disks, even if it is running. Its snapshots and volumes remain. */
    public void remove(String vm) {
        send("DELETE", path("vms", vm) + "?force=true", null);
    }

    /** Removes a snapshot. Its clones keep running. */
    public void removeSnapshot(String snapshot) {
        send("DELETE", path("snapshots", snapshot), null);
    }

    /** Removes a deployment and its VMs, even if they are running. Its volumes remain. */
    public void removeDeployment(String deployment) {
        String path = path("deployments", deployment);
        api.job("DELETE", path + "?force=true", null, new Deadline(timeout, "DELETE " + path));
    }

    /** Also removes the deployment's volumes, networks and snapshots, apart from external ones and those that other VMs use. */
    public void removeDeploymentAndVolumes(String deployment) {
        String path = path("deployments", deployment);
        api.job("DELETE", path + "?force=true&volumes=true", null, new Deadline(timeout, "DELETE " + path));
    }

    /** Saves all VMs and volumes of a deployment at one point in time, and returns the snapshot's name, like {@code shop@1}. */
    public String snapshotDeployment(String deployment) {
        return job(path("deployments", deployment) + "/snapshots", Map.of())
                .path("name")
                .asText();
    }

    /** Returns the names of a deployment's snapshots, oldest first. */
    public List<String> deploymentSnapshots(String deployment) {
        return send("GET", "/deployment-snapshots", null).findValuesAsText("name").stream()
                .filter(name -> name.startsWith(deployment + "@"))
                .toList();
    }

    /** Restores the deployment of a snapshot, like {@code shop@1}. Its current state is saved as another snapshot first. */
    public List<Vm> restoreDeployment(String snapshot) {
        return vmsOf(job(deploymentOf(snapshot) + "/restore", Map.of("snapshot", numberOf(snapshot))));
    }

    /**
     * Starts a copy of a deployment that can reach neither the original nor the outside.
     *
     * @param source a deployment, or one of its snapshots
     * @param ttl the time after which the copy is removed with its volumes; null to keep it
     */
    public List<Vm> cloneDeployment(String source, String name, Duration ttl) {
        return cloneDeployment(source, new HashMap<>(Map.of("name", name)), ttl);
    }

    /** Like {@link #cloneDeployment(String, String, Duration)}, but the copy's URLs need no key. */
    public List<Vm> cloneDeploymentPublicly(String source, String name, Duration ttl) {
        return cloneDeployment(source, new HashMap<>(Map.of("name", name, "publicUrls", true)), ttl);
    }

    private List<Vm> cloneDeployment(String source, Map<String, Object> request, Duration ttl) {
        if (source.contains("@")) {
            request.put("snapshot", numberOf(source));
        }
        if (ttl != null) {
            request.put("ttlS", ttl.toSeconds());
        }
        return vmsOf(job(deploymentOf(source) + "/clone", request));
    }

    /** Returns the URLs of a deployment. Those of a private clone include its key. */
    public List<Route> deploymentUrls(String deployment) {
        return List.of(NodeApi.read(send("GET", path("deployments", deployment) + "/urls", null), Route[].class));
    }

    /** Removes the snapshot of a deployment, like {@code shop@1}. */
    public void removeDeploymentSnapshot(String snapshot) {
        send("DELETE", deploymentOf(snapshot) + "/snapshots/" + numberOf(snapshot), null);
    }

    /** Serves the deployments' host names over HTTPS on every host. A second call replaces all settings. */
    public void enableIngress(IngressConfig config) {
        send("POST", "/ingress", config.json());
    }

    /** Stops serving all host names. The routes, the certificates and the private CA remain. */
    public void disableIngress() {
        send("DELETE", "/ingress", null);
    }

    /** Lists the ingress's routes with their certificates and problems. */
    public List<IngressRoute> ingressRoutes() {
        return List.of(NodeApi.read(send("GET", "/ingress", null).path("routes"), IngressRoute[].class));
    }

    /** Returns the certificate of the ingress's private CA, as PEM. */
    public String ingressCa() {
        return send("GET", "/ingress/authority", null).path("certificate").asText();
    }

    /** Adds a certificate with its intermediates and its key, both as PEM, and returns its name. */
    public String addCertificate(String chain, String key) {
        return send("POST", "/ingress/certificates", Map.of("chain", chain, "key", key))
                .at("/certificate/name")
                .asText();
    }

    /** Removes an uploaded or unused certificate. */
    public void removeCertificate(String name) {
        send("DELETE", path("ingress/certificates", name), null);
    }

    private static String deploymentOf(String snapshot) {
        return path("deployments", snapshot.split("@", 2)[0]);
    }

    private static int numberOf(String snapshot) {
        if (!snapshot.matches("[^@]+@[0-9]{1,9}")) {
            throw new IllegalArgumentException("expected a snapshot like shop@1, not '" + snapshot + "'");
        }
        return Integer.parseInt(snapshot.substring(snapshot.indexOf('@') + 1));
    }

    private Vm await(String name, String goal, Predicate<Vm> reached) {
        Deadline deadline = new Deadline(timeout, "VM " + name + " to " + goal);
        while (true) {
            Vm vm = NodeApi.read(api.send("GET", path("vms", name), null, deadline), Vm.class);
            if (reached.test(vm)) {
                return vm;
            }
            deadline.pause();
        }
    }

    private JsonNode send(String method, String path, Object body) {
        return api.send(method, path, body, new Deadline(timeout, method + " " + path));
    }

    private JsonNode job(String path, Object body) {
        return api.job("POST", path, body, new Deadline(timeout, "POST " + path));
    }

    private static List<Vm> vmsOf(JsonNode plan) {
        return List.of(NodeApi.read(plan.path("vms"), Vm[].class));
    }

    private static Vm first(List<Vm> started) {
        if (started.isEmpty()) {
            throw new StardustException(Code.NOT_FOUND, "the VM was started, but has already been removed");
        }
        return started.get(0);
    }

    private static String path(String collection, String name) {
        if (!name.matches("[\\w-][\\w.-]*")) {
            throw new StardustException(Code.USAGE, "invalid name '" + name + "': use letters, digits and -");
        }
        return "/" + collection + "/" + name;
    }

    private static String read(Path file) {
        try {
            String text = Files.readString(file);
            if (text.indexOf(0) >= 0) {
                throw new CharacterCodingException(); // UTF-16 without a byte order mark can be valid UTF-8.
            }
            return text;
        } catch (CharacterCodingException e) {
            throw new StardustException(Code.USAGE, file + " is not UTF-8 text: save it as UTF-8", e);
        } catch (IOException e) {
            throw new StardustException(Code.USAGE, "cannot read " + file + ": check its path and permissions", e);
        }
    }
}
