package dev.stardust.ops.cli.run;

import dev.stardust.chunk.registry.published.ImageAddress;
import dev.stardust.cluster.text.Sizes;
import dev.stardust.ops.apiclient.ApiClient;
import dev.stardust.ops.apiclient.CliException;
import dev.stardust.ops.cli.access.TokenCommand;
import dev.stardust.ops.cli.bundle.BundleDeclarations;
import dev.stardust.ops.cli.bundle.BundleRun;
import dev.stardust.ops.cli.bundle.BundleRunReport;
import dev.stardust.ops.cli.context.CliContext;
import dev.stardust.ops.cli.context.Jobs;
import dev.stardust.ops.cli.image.ImagePull;
import dev.stardust.ops.cli.image.IsoImport;
import dev.stardust.ops.cli.image.PublishedImages;
import dev.stardust.ops.cli.network.NetworkOptions;
import dev.stardust.ops.cli.support.NodeOptions;
import dev.stardust.ops.cli.support.OutputOptions;
import dev.stardust.ops.cli.support.RunErrors;
import dev.stardust.ops.cli.support.TtlOption;
import dev.stardust.ops.cli.terminal.GuestSessions;
import dev.stardust.ops.cli.vm.DiskOption;
import dev.stardust.ops.cli.vm.HostDirectoryPlacement;
import dev.stardust.ops.cli.vm.PsCommand;
import dev.stardust.ops.cli.vm.WholeCpus;
import dev.stardust.ops.resource.Bundles;
import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.snapshot.bundle.BundleFile;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.function.Consumer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "run",
        mixinStandardHelpOptions = true,
        description = {
            "Create and start a VM.",
            "With an IMAGE, the VM runs one main command and stops when it exits. Unless -d is given,"
                    + " the command's output and exit code become those of 'stardust run'. The exit code is 127 if"
                    + " the command was not found, 126 if it could not be run, and 125 for any other error."
        },
        footer = {
            "stardust run --rm -it debian-12 bash",
            "stardust run -d --name web -p 8080:80 -v site:/var/www busybox httpd -f -h /var/www",
            "stardust run -d --name db --net cluster:shop postgres",
            "stardust run --name web-2 --from web-1",
            "stardust run web.smolmachine",
            "stardust run --apply-declared -v ./site:/var/www web.smolmachine"
        })
public final class RunCommand implements Callable<Integer> {
    /** The minimum that installers and live systems need. */
    private static final String ISO_MEMORY = "512MiB";

    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Option(
            names = "--name",
            paramLabel = "NAME",
            description = "Name the VM (default: derived from the image, ISO or bundle; required otherwise).")
    private String name;

    @Option(
            names = {"--image", "--disk"},
            paramLabel = "IMAGE[,OPTION...]",
            description = "Attach a disk created from this image. Options: readonly, limit=100MiB/s, iops=1000."
                    + " Repeatable.")
    private List<String> images = List.of();

    @Option(
            names = {"--from", "--base"},
            paramLabel = "SNAPSHOT|BASE",
            description = "Resume from this snapshot or base (a saved template of a running VM) instead of booting.")
    private String base;

    @Option(
            names = {"-m", "--memory"},
            paramLabel = "SIZE",
            description =
                    "Set the guest's memory, such as 1GiB (default: 256MiB; 512MiB for an ISO; a snapshot, base or bundle keeps its own).")
    private String memory;

    @Option(
            names = "--persistent-memory",
            paramLabel = "SIZE[,OPTION...]",
            description =
                    "Add memory that survives reboots, at /run/persistent in the guest. Options: max=SIZE (default: the size), reserve=SIZE (default: max minus size), durability=local|replicated (default: local), saveEvery=TIME (default: 30s). Must come before IMAGE.")
    private String persistentMemory;

    @Option(
            names = "--secure-boot",
            description =
                    "Restore the persistent memory only for a kernel with a trusted signature and an approved initrd and command line. Must come before IMAGE.")
    private boolean secureBoot;

    @Option(
            names = "--dedup",
            arity = "1",
            paramLabel = "true|false",
            description =
                    "Deduplicate the writes to the VM's disks in the background (default: true, except with strict isolation or --vsock). Must come before IMAGE.")
    private Boolean dedup;

    @Option(
            names = "--durability",
            paramLabel = "local|replicated",
            description =
                    "Store the flushed writes to the VM's own disks on other hosts too (replicated), or only on its host, for which the VM then waits (local). Default: replicated if the VM can fail over and the cluster has three or more hosts. Must come before IMAGE.")
    private String durability;

    @Option(
            names = "--cpus",
            paramLabel = "N",
            converter = WholeCpus.class,
            description = "Set the number of virtual CPUs (default: 1).")
    private Integer cpus;

    @Option(
            names = "--max-cpus",
            paramLabel = "N",
            description =
                    "Let 'stardust update' add vCPUs up to this total (default: twice --cpus, at least 8). Must come before IMAGE.")
    private Integer maxCpus;

    @Option(
            names = "--max-memory",
            paramLabel = "SIZE",
            description =
                    "Let 'stardust update' add memory up to this total (default: twice --memory, but 2GiB to 64GiB more). Must come before IMAGE.")
    private String maxMemory;

    @Option(
            names = "--sockets",
            paramLabel = "N",
            description =
                    "Set the number of CPU sockets, each of which is a NUMA node (default: 1). Must come before IMAGE.")
    private Integer sockets;

    @Option(
            names = "--cpu",
            paramLabel = "MODEL",
            description = "Set the CPU model: host, x86-64-v2 or x86-64-v3. The last two allow migration between"
                    + " hosts with different CPUs (default: host).")
    private String cpu;

    @Option(
            names = "--kernel",
            paramLabel = "FILE",
            description = "Boot this kernel file: Linux (bzImage or vmlinux) or another ELF64 kernel. It must have"
                    + " the same path on every host (default without IMAGE: the built-in test guest).")
    private Path kernel;

    @Option(names = "--initrd", paramLabel = "FILE", description = "Load this initial RAM disk with --kernel.")
    private Path initrd;

    @Option(
            names = "--module",
            paramLabel = "FILE[,ARGS]",
            description = "Load this file as a module of a Multiboot kernel, with ARGS as the module's command line."
                    + " Repeatable.")
    private List<String> modules = List.of();

    @Option(
            names = {"--cmdline", "--args"},
            paramLabel = "TEXT",
            description = "Set the kernel command line. With an IMAGE, the text is appended to the image's kernel"
                    + " command line.")
    private String args;

    @Option(
            names = "--boot",
            paramLabel = "MODE",
            description = "Choose the boot protocol: auto, linux, pvh or elf64 (default: auto, detected from the"
                    + " kernel file).")
    private String boot;

    @Mixin
    private NetworkOptions network;

    @Option(
            names = "--hypervisor",
            paramLabel = "KIND",
            description = "Choose the hypervisor: kvm (Stardust's own VMM) or qemu (default: chosen by the host).")
    private String hypervisor;

    @Option(
            names = "--runtime",
            paramLabel = "KIND",
            description =
                    "Run the image as a vm, or as a container on the host's kernel (default: vm). Must come before IMAGE.")
    private String runtime;

    @Mixin
    private ImageOptions ofImage;

    @Mixin
    private DeviceOptions devices;

    @Mixin
    private BundleRun bundle;

    @Option(
            names = "--alone",
            description = "Run a bundle on a temporary node, without a cluster, until Ctrl-C. All its data is deleted"
                    + " afterwards (default if no node is configured or running).")
    private boolean alone;

    @Option(
            names = BundleDeclarations.OPTION,
            description =
                    "Publish the ports that a bundle declares, and require -v DIR:/path for each host directory that it declares. -p and -v take precedence (default: apply nothing). Must come before IMAGE.")
    private boolean applyDeclared;

    @Option(
            names = "--restart",
            paramLabel = "POLICY",
            description =
                    "Set the restart policy: never, on-failure[:N], unless-stopped or always (default: never)."
                            + " Without --host, the VM is also restarted on another host if its host dies, with the data that it has flushed.")
    private String restart;

    @Option(
            names = "--restart-from",
            paramLabel = "image|host",
            description =
                    "Choose what happens if the VM's host dies: image restarts it elsewhere without its writes, host waits for that host (default: restart it elsewhere from replicated disks). Needs --restart. Must come before IMAGE.")
    private String restartFrom;

    @Option(
            names = "--idle-timeout",
            paramLabel = "DURATION",
            description = "Put the VM to sleep when it has been idle this long, such as 30s or 5m (default: never).")
    private String idleTimeout;

    @Mixin
    private TtlOption ttl;

    @Option(
            names = "--host",
            paramLabel = "HOST",
            description = "Run the VM on this host (default: chosen by the scheduler).")
    private String host;

    @Option(
            names = "--save-base",
            paramLabel = "BASE",
            description = "Save the VM's memory, devices and disks as a base with this name once the guest prints the"
                    + " --save-when line.")
    private String saveBase;

    @Option(
            names = "--save-when",
            paramLabel = "LINE",
            defaultValue = "ready",
            description = "With --save-base, wait until the guest prints this line (default: ready).")
    private String saveWhen;

    @Option(
            names = "--iso-boot",
            paramLabel = "MODE",
            description = "Choose how an ISO boots: fast loads the kernel named in its boot menu directly, bios runs"
                    + " its own boot loader on SeaBIOS (default: fast).")
    private String isoBoot;

    @Option(
            names = "--iso-entry",
            paramLabel = "ENTRY",
            description = "Boot this entry of the ISO's boot menu, given by number, title or id (default: the menu's"
                    + " default entry).")
    private String isoEntry;

    @Parameters(
            index = "0",
            arity = "0..1",
            paramLabel = "IMAGE",
            description = {
                "What to run: the name of an image in the cluster;",
                "or the URL of an image from 'stardust image push', which starts while it is still loading;",
                "or the path or URL of a .smolmachine bundle from 'stardust pack', which resumes where it"
                        + " was packed;",
                "or the path of an .iso file, which is imported and booted from the CD drive."
            })
    private String word;

    @Parameters(
            index = "1..*",
            arity = "0..*",
            paramLabel = "COMMAND",
            description = "Program to run in the guest, and its arguments (default: the image's command).")
    private List<String> command = List.of();

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException {
        if (!modules.isEmpty() && kernel == null) {
            throw new ParameterException(
                    spec.commandLine(), "--module requires a Multiboot kernel: specify one with --kernel");
        }
        if (word != null && BundleRun.isNamedBy(word)) {
            return runBundle();
        }
        if (word != null
                && word.contains(".")
                && Files.isRegularFile(CliContext.current().path(word))
                && BundleFile.seemsOne(CliContext.current().path(word))) {
            throw new CliException(
                    CliException.USAGE,
                    word + " is a bundle, but 'run' recognizes bundles by the suffix " + BundleRun.SUFFIX
                            + ": rename the file");
        }
        bundle.requireNone(isPublishedImage());
        if (alone || applyDeclared) {
            throw new CliException(
                    CliException.USAGE,
                    (alone ? "--alone" : BundleDeclarations.OPTION) + " applies only to a " + BundleRun.SUFFIX
                            + " bundle");
        }
        if (word != null && !word.endsWith(".iso")) {
            return runImage();
        }
        if (!command.isEmpty()) {
            throw new CliException(
                    CliException.USAGE,
                    "an ISO cannot be given a COMMAND: start it without one, then use 'stardust console'");
        }
        ofImage.requireNone();
        Path iso = word == null ? null : CliContext.current().path(word);
        String how = IsoBoot.field(isoBoot, boot);
        ApiClient client = node.client();
        String cd = null;
        if (iso != null) {
            CliContext.current().requirePlainJvm();
            cd = IsoImport.ensure(client, iso);
            name = name != null ? name : cd;
            memory = memory != null ? memory : ISO_MEMORY;
        }
        if (name == null) {
            throw new CliException(
                    CliException.USAGE,
                    "run needs an IMAGE (see 'stardust image ls'), or --name for a VM that starts from --from,"
                            + " --kernel or the test guest");
        }
        Map<String, Object> vm = common(false);
        put(vm, "base", base);
        if (base != null) {
            network.addDisconnected(vm);
        }
        put(vm, "kernel", absolute(kernel));
        put(vm, "initrd", absolute(initrd));
        if (!modules.isEmpty()) {
            vm.put("modules", modules.stream().map(RunCommand::module).toList());
        }
        put(vm, "boot", how);
        put(vm, "args", args);
        put(vm, "cd", cd);
        put(vm, "isoEntry", isoEntry);
        Plan result = start(client, vm);
        if (saveBase != null) {
            saveBase(client);
            return 0;
        }
        print(result);
        return 0;
    }

    private boolean isPublishedImage() {
        return word != null && ImageAddress.isLocation(word) && !word.endsWith(".iso");
    }

    private int runBundle() throws IOException {
        boolean temporary = alone || !node.isKnown();
        // Passwords, proxies and a temporary node need the caller's process.
        if (temporary
                || BundleFile.isOnWeb(word)
                || !BundleFile.seemsPlain(CliContext.current().path(word))) {
            CliContext.current().requirePlainJvm();
        }
        if (command.contains(BundleDeclarations.OPTION)) {
            throw new CliException(
                    CliException.USAGE,
                    BundleDeclarations.OPTION + " must come before the bundle: move it directly after 'stardust run'");
        }
        if (kernel != null
                || initrd != null
                || base != null
                || !images.isEmpty()
                || boot != null
                || args != null
                || isoBoot != null
                || isoEntry != null
                || saveBase != null
                || hypervisor != null
                || !command.isEmpty()) {
            throw new CliException(
                    CliException.USAGE,
                    "the bundle " + word
                            + " already defines its disks, kernel and command: omit COMMAND, --kernel, --initrd,"
                            + " --cmdline, --boot, --from, --disk, --hypervisor, --save-base, --iso-boot and --iso-entry");
        }
        if (persistentMemory != null || secureBoot) {
            throw new CliException(
                    CliException.USAGE,
                    "the bundle " + word + " already defines its memory: omit --persistent-memory and --secure-boot");
        }
        ofImage.requireNoneBut(true);
        List<Map<String, Object>> mounts = ofImage.mounts();
        BundleRunReport report = new BundleRunReport(spec, node);
        if (applyDeclared) {
            BundleDeclarations declared = new BundleDeclarations(
                    bundle.readDeclared(word).orElse(new Bundles.Declared(List.of(), List.of())),
                    network.published(),
                    mounts);
            report.applied(declared.apply(report.typed()));
            network.publish(declared.ports());
        }
        Map<String, Object> vm = common(false);
        if (!mounts.isEmpty()) {
            vm.put("volumes", mounts);
        }
        Consumer<ApiClient> start = client -> {
            HostDirectoryPlacement.choose(client, vm);
            network.addDisconnected(vm);
            Plan started = bundle.run(client, word, vm, ofImage.secrets());
            print(started);
            bundle.reportedDeclared()
                    .map(declared -> new BundleDeclarations(declared, network.published(), mounts))
                    .filter(declared -> !declared.areCovered())
                    .ifPresent(declared -> report.notApplied(client, declared, started, temporary));
        };
        if (temporary) {
            bundle.openLocally(word);
            new EphemeralNode(spec.commandLine().getErr()).serve(start);
        } else {
            start.accept(node.client());
        }
        return 0;
    }

    private void print(Plan result) {
        output.print(spec.commandLine().getOut(), result, out -> {
            if (ofImage.detached()) {
                result.vms().forEach(vm -> out.println(vm.name()));
            } else {
                PsCommand.table(result).print(out);
            }
        });
    }

    private Plan start(ApiClient client, Map<String, Object> vm) {
        return RunErrors.withOptionNames(
                () -> Jobs.run(client, Vms.RUN, ApiClient.JSON.valueToTree(vm), name, state -> {}));
    }

    /** Saves the running VM as a base. */
    private void saveBase(ApiClient client) {
        Images.Saved saved;
        try {
            saved = Jobs.run(
                    client, Images.SAVE_BASE, new Images.Save(saveBase, name, saveWhen), saveBase, state -> {});
        } catch (CliException e) {
            // A refused command leaves no VM. After another failure the VM stays, since its log may explain it.
            if (Set.of(CliException.USAGE, CliException.CONFLICT, CliException.REFUSED)
                    .contains(e.exitCode())) {
                client.tree(Vms.REMOVE, null, "force=true", name);
            }
            throw e;
        }
        output.print(
                spec.commandLine().getOut(),
                saved,
                out -> out.printf(
                        "base %s saved: %s MiB of memory, %s stored%n",
                        saveBase, saved.memoryMib(), Sizes.format(saved.storedBytes())));
    }

    /** Builds the request fields that apply to every kind of VM. */
    private Map<String, Object> common(boolean image) {
        Map<String, Object> vm = new LinkedHashMap<>();
        put(vm, "name", name);
        put(vm, "memory", memory);
        put(vm, "persistentMemory", persistentMemory);
        if (secureBoot) {
            vm.put("secureBoot", true);
        }
        put(vm, "dedup", dedup);
        put(vm, "durability", durability);
        put(vm, "cpus", cpus);
        put(vm, "maxCpus", maxCpus);
        put(vm, "maxMemory", maxMemory);
        put(vm, "sockets", sockets);
        put(vm, "cpu", cpu);
        put(vm, "hypervisor", hypervisor);
        put(vm, "runtime", runtime);
        put(vm, "host", host);
        put(vm, "restart", restart);
        put(vm, "restartFrom", restartFrom);
        put(vm, "idleTimeout", idleTimeout);
        put(vm, "ttlS", ttl.seconds());
        vm.putAll(network.fields(image));
        if (!images.isEmpty()) {
            vm.put("disks", images.stream().map(DiskOption::parse).toList());
        }
        vm.putAll(devices.given());
        return vm;
    }

    private int runImage() {
        PrintWriter err = spec.commandLine().getErr();
        return GuestSessions.guarded(err, () -> {
            if (kernel != null
                    || initrd != null
                    || base != null
                    || devices.given().containsKey("cd")
                    || isoBoot != null
                    || isoEntry != null
                    || boot != null) {
                throw new CliException(
                        CliException.USAGE,
                        "an IMAGE defines how it boots: omit either '" + word
                                + "' or --kernel, --initrd, --boot, --from, --cd, --iso-boot and --iso-entry");
            }
            if (saveBase != null && !ofImage.detached()) {
                throw new CliException(
                        CliException.USAGE, "--save-base requires the VM to run in the background: add -d");
            }
            boolean terminal = ofImage.command().terminal();
            Map<String, Object> vm = common(true);
            ofImage.addTo(vm, word, command);
            put(vm, "cmdline", args);
            ApiClient client = node.client();
            String image = isPublishedImage()
                    ? PublishedImages.pullToRun(client, word, bundle.trustedOnly(), err)
                    : ImagePull.ensure(client, word, err);
            name = name != null ? name : TokenCommand.withPrefix(client, ImageOptions.nameFor(image));
            if (client.hasNamedToken()) {
                network.leaveDefaultToNode(vm);
            }
            vm.put("image", image);
            vm.put("name", name);
            HostDirectoryPlacement.choose(client, vm);
            if (!ofImage.detached()) {
                return new ImageRun(client, vm, terminal, ofImage.command().interactive(), ofImage.removed(), err)
                        .run();
            }
            start(client, vm).changes().forEach(change -> ImageRun.warn(change.warning(), err));
            spec.commandLine().getOut().println(name);
            spec.commandLine().getOut().flush();
            if (saveBase != null) {
                saveBase(client);
            }
            return 0;
        });
    }

    private static Map<String, String> module(String typed) {
        String[] parts = typed.split(",", 2);
        return Map.of("path", absolute(CliContext.current().path(parts[0])), "args", parts.length == 1 ? "" : parts[1]);
    }

    private static String absolute(Path file) {
        return file == null ? null : file.toAbsolutePath().normalize().toString();
    }

    private static void put(Map<String, Object> map, String key, Object value) {
        if (value != null) {
            map.put(key, value);
        }
    }
}
