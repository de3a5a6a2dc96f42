package dev.stardust.ops.cli.node;

import dev.stardust.cluster.protocol.ErrorDetail;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.apiclient.SocketOwners;
import dev.stardust.ops.cli.cluster.Membership;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.image.ImageBuildCommand;
import dev.stardust.ops.cli.image.KernelImport;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.resource.Clusters;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.setup.BackgroundNode;
import dev.stardust.ops.setup.HostAddresses;
import dev.stardust.ops.setup.NodeConfig;
import dev.stardust.ops.setup.ShellText;
import dev.stardust.ops.setup.launch.TokenFile;
import java.io.Closeable;
import java.io.IOException;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

@Command(
        name = "up",
        mixinStandardHelpOptions = true,
        description = {
            "Start Stardust on this machine.",
            "Starts a node in the background, creates a one-host cluster and builds the image busybox. On a single host without VMs, it then boots that image once in the background, so that the first VM starts faster. Steps that are already done are skipped. The node's options are saved for the next 'up'; changing one restarts the node, but not its VMs. With --bind auto, the node listens on this machine's network address, so that other machines can join."
        },
        footer = {"stardust up", "stardust up --bind auto", "stardust up --join 10.0.0.1 --token TOKEN"})
public final class UpCommand implements Callable<Integer> {
    static final String IMAGE = "busybox";

    @Option(
            names = "--join",
            paramLabel = "HOST[:PORT]",
            description =
                    "Join the cluster of this host instead of creating one. --bind then defaults to the address that reaches HOST.")
    private String join;

    @Option(
            names = "--token",
            paramLabel = "TOKEN",
            description =
                    "Join with this token, which 'stardust up' prints on a member. With --join, --token-file reads this token from a file.")
    private String token;

    @Option(names = "--no-image", description = "Skip the image busybox, whose kernel must be downloaded.")
    private boolean noImage;

    @Mixin
    private DataOption data;

    @Mixin
    private NodeSettingOptions settings;

    private BackgroundNode node;
    private NodeStartup startup;

    @Override
    public Integer call() throws IOException {
        if (join == null && token != null) {
            throw new CliException(CliException.USAGE, "--token needs --join HOST, the address of a cluster member");
        }
        Map<String, String> options = settings.given();
        JoinTarget target = join == null ? null : JoinTarget.parse(join, token, options.remove("token-file"));
        if ("auto".equals(options.get("bind"))) {
            options.put(
                    "bind",
                    target == null
                            ? HostAddresses.primary()
                            : HostAddresses.towards(target.host()).getHostAddress());
        }
        node = new BackgroundNode(data.path());
        startup = new NodeStartup(node, UpCommand::print);
        try {
            node.configWith(options);
            if (target != null) {
                node.config(); // A join first starts the node with its saved settings.
            }
        } catch (IllegalArgumentException e) {
            throw new CliException(CliException.USAGE, e.getMessage());
        }
        Closeable lock = lock(node);
        try (lock) {
            boolean wasRunning = node.isRunning();
            Nodes.Self self = target == null ? create(options) : join(target, options);
            if (self.state().equals("starting")) {
                print(
                        "Node " + self.name()
                                + " is running, and waits for a majority of its cluster. Run 'stardust up' on the other hosts.");
                String address = self.address();
                if (node.addressKnownToPeers()
                        .filter(known -> !known.equals(address))
                        .isPresent()) {
                    NodeStartup.whyWaiting(client()).ifPresent(why -> print("Note: " + why));
                }
                return 0;
            }
            boolean wantsImage = target == null && !noImage;
            boolean built = wantsImage && prepareImage();
            printNextSteps(wantsImage && (built || !wasRunning));
        }
        return 0;
    }

    static Closeable lock(BackgroundNode node) throws IOException {
        return node.lock(() -> print("Waiting for another 'stardust up' or 'stardust down' to finish"));
    }

    private Nodes.Self create(Map<String, String> options) throws IOException {
        Nodes.Self self = startup.ensure(options);
        if (self.state().equals("standby")) {
            print("Creating a cluster");
            try {
                client().ask(Nodes.INIT, null);
            } catch (CliException e) {
                // Another user of the service was faster, or a slow node is still creating the cluster.
                boolean continues = e.exitCode() == CliException.CONFLICT || e.exitCode() == CliException.TIMEOUT;
                if (!continues || !startup.awaitMembership()) {
                    throw e;
                }
            }
        }
        return self;
    }

    private Nodes.Self join(JoinTarget target, Map<String, String> options) throws IOException {
        requireSafeToken(target, node.configWith(options));
        if ((node.isInCluster() || node.isRunning()) && isMemberWith(target)) {
            return startup.ensure(options);
        }
        if (!target.host().isLoopbackAddress() && node.config().isLoopback()) {
            options.putIfAbsent("bind", HostAddresses.towards(target.host()).getHostAddress());
        }
        NodeConfig wanted = node.configWith(options);
        if (wanted.isLoopback() && !target.host().isLoopbackAddress()) {
            throw new CliException(
                    CliException.USAGE, join + " cannot reach a node at " + wanted.address() + ": omit --bind");
        }
        if (!target.hasJoinToken()) {
            adoptApiToken(target, wanted);
        }
        Nodes.Self self = startup.ensure(options);
        print("Joining the cluster of " + target.address());
        Nodes.Join request = new Nodes.Join(target.address(), target.hasJoinToken() ? target.token() : null);
        NodeOptions joining =
                new NodeOptions(node.config().address(), node.config().tokenFile());
        try {
            Membership.enter(() -> joining.client().ask(Nodes.JOIN, request), () -> joining.client()
                    .ask(Nodes.SELF, null));
        } catch (CliException e) {
            // A connection failure concerns this host's node, not the target.
            throw joinFailure(target, e.isConnectionFailure() ? new CliException(e.exitCode(), e.getMessage()) : e);
        }
        return self;
    }

    /** Returns false if the node is in no cluster, and fails if it is in another cluster. */
    private boolean isMemberWith(JoinTarget target) throws IOException {
        Nodes.Self self = startup.ensure(Map.of());
        if (!self.cluster().isEmpty()
                && !target.isClusterOf(client(), node.config().tokenFile())) {
            throw new CliException(
                    CliException.CONFLICT,
                    "cannot join " + join
                            + ": this node already belongs to another cluster, or the token predates a 'cluster rotate-ca'."
                            + " To keep the node in its cluster, omit --join and the token."
                            + " To change clusters, stop the node's VMs, set its images and volumes aside as follows, and join again:\n  "
                            + sudo() + data.command("down") + " && " + sudo() + "mv -T " + ShellText.quote(node.data())
                            + " "
                            + ShellText.quote(node.data() + ".old"));
        }
        return !self.state().equals("standby");
    }

    private void requireSafeToken(JoinTarget target, NodeConfig wanted) throws IOException {
        if (target.hasJoinToken() || wanted.isInsecure()) {
            return;
        }
        if (!HostAddresses.isOwn(target.host())) {
            throw new CliException(
                    CliException.USAGE,
                    "the token is not a join token: run 'stardust up' on " + join
                            + " to print one. To join a cluster without TLS with its API token, add --insecure");
        }
        SocketOwners.whyUnsafeToJoin(target.address()).ifPresent(why -> {
            throw new CliException(CliException.REFUSED, why);
        });
    }

    /** The nodes of a cluster share one API token, which a node reads only when it starts. */
    private void adoptApiToken(JoinTarget target, NodeConfig wanted) throws IOException {
        try {
            new ApiClient(target.address(), target.token()).ask(Nodes.CLUSTER, null);
        } catch (CliException e) {
            throw joinFailure(target, e);
        }
        node.stop();
        TokenFile.replace(wanted.tokenFile(), target.token());
    }

    private static CliException joinFailure(JoinTarget target, CliException cause) {
        String why = cause.getMessage();
        if (cause.is(ErrorDetail.Kind.NO_LISTENER)) {
            why =
                    "no node listens there. Run 'stardust up --bind auto' on that host, and use the command that it prints";
        } else if (cause.is(ErrorDetail.Kind.TLS_HANDSHAKE) || cause.is(ErrorDetail.Kind.TOKEN_REJECTED)) {
            why =
                    "the token belongs to another cluster. Run 'stardust up' on that host, and use the command that it prints";
        }
        return new CliException(cause.exitCode(), "cannot join " + target.address() + ": " + why);
    }

    static boolean hasImage(ApiClient client) {
        return Stream.of(client.ask(Images.LIST, null))
                .anyMatch(image -> image.name().equals(IMAGE));
    }

    /** Returns false if the image already exists. */
    private boolean prepareImage() throws IOException {
        ApiClient client = client();
        if (hasImage(client)) {
            return false;
        }
        print("Building the image " + IMAGE + ". The first build downloads Debian's kernel.");
        try {
            buildImage(client);
            return true;
        } catch (IOException | CliException e) {
            throw new CliException(
                    CliException.REFUSED,
                    "the node is running, but the image " + IMAGE + " could not be built: "
                            + e.getMessage().replace(KernelImport.ALTERNATIVE, "")
                            + "\nFix this and run '" + data.command("up")
                            + "' again. Without access to a Debian mirror, first import a kernel with 'stardust kernel import FILE', or add --no-image.");
        }
    }

    private static void buildImage(ApiClient client) throws IOException {
        try {
            new ImageBuildCommand.Busybox().build(client, IMAGE);
        } catch (CliException e) {
            if (e.exitCode() != CliException.CONFLICT) {
                throw e;
            }
            // The node has finished an import that an interrupted 'up' started.
            if (!hasImage(client)) {
                new ImageBuildCommand.Busybox().build(client, IMAGE);
            }
        }
    }

    private void printNextSteps(boolean warmsUp) throws IOException {
        ApiClient client = client();
        NodeConfig config = node.config();
        Nodes.Self self = SelfTestStatus.await(() -> client.ask(Nodes.SELF, null));
        Nodes.Cluster cluster = client.ask(Nodes.CLUSTER, null);
        print("Node " + self.name() + " is up at " + self.address() + ", in a cluster of " + cluster.hosts()
                + (cluster.hosts() == 1 ? " host." : " hosts."));
        Nodes.Hypervisors found = self.hypervisors();
        if (found != null && !found.kvm().linux()) {
            print((found.qemu().usable()
                            ? "Linux guests run on QEMU's slow emulation"
                            : "This host cannot run Linux guests")
                    + "; '" + data.command("doctor") + "' shows why.");
        }
        SelfTestStatus.notice(found, data.command("doctor")).ifPresent(UpCommand::print);
        if (warmsUp
                && cluster.hosts() == 1
                && found != null
                && (found.kvm().linux() || found.qemu().usable())) {
            warmUp(client);
        }
        print("");
        if (!NodeOptions.defaultsTo(config.address(), config.tokenFile())) {
            print("Use this node:  export STARDUST_NODE=" + config.address() + " STARDUST_TOKEN_FILE="
                    + ShellText.quote(config.tokenFile()));
        }
        if (hasImage(client)) {
            print("Run a VM:       stardust run -it " + IMAGE + " sh");
        }
        print("Stop the node:  " + sudo() + data.command("down"));
        if (join == null) {
            printJoinCommand(client, config, cluster);
        }
    }

    private static void warmUp(ApiClient client) {
        try {
            if (WarmUpVm.start(client)) {
                print("The VM " + WarmUpVm.NAME + " boots " + IMAGE
                        + " once in the background, so that your VMs start faster.");
            }
        } catch (CliException e) {
            print("Note: cannot boot " + IMAGE + " in advance, so the first VM may start slowly: " + e.getMessage());
        }
    }

    private void printJoinCommand(ApiClient client, NodeConfig config, Nodes.Cluster cluster) throws IOException {
        String command = "\n  " + sudo() + "stardust up --join " + config.address();
        if (config.isLoopback()) {
            if (cluster.hosts() == 1) {
                print("Add a machine:  " + sudo() + data.command("up")
                        + " --bind auto    # prints the command for the other machine");
            }
        } else if (!Boolean.TRUE.equals(cluster.tls())) {
            print("To add a machine, copy " + config.tokenFile() + " to it and run there:" + command
                    + " --insecure --token-file token");
        } else if (cluster.switching() == null) {
            print("To add a machine, run this on it within an hour. Keep the token secret." + command + " --token "
                    + client.ask(Clusters.TOKEN, new Clusters.Lifetime(null)).token());
        }
    }

    /** The prefix for commands that restart the service. A root shell needs none, and may have no sudo. */
    private String sudo() {
        return node.needsSudo() || (node.isService() && CliContext.current().variable("SUDO_USER") != null)
                ? "sudo "
                : "";
    }

    private ApiClient client() throws IOException {
        return NodeStartup.client(node);
    }

    private static void print(String line) {
        CliContext.current().out().println(line);
    }
}
