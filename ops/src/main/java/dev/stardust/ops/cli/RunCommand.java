package dev.stardust.ops.cli;

import dev.stardust.ops.resource.Deployments.Plan;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.bundle.BundleFile;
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
            "Starts one VM.",
            "With the name of an image: for one command, whose input, output and exit code are this one's; 127 if there is no"
                    + " such command, 126 if it cannot be run, 125 if anything else went wrong."
        })
final class RunCommand implements Callable<Integer> {
    /** What installers and live systems need at least. */
    private static final String ISO_MEMORY = "512MiB";

    @Mixin
    private NodeOptions node;

    @Mixin
    private OutputOptions output;

    @Option(names = "--name", paramLabel = "NAME", description = "the VM's name (needed, but for an image or an ISO)")
    private String name;

    @Option(
            names = {"--image", "--disk"},
            paramLabel = "IMAGE[,OPTION...]",
            description =
                    "image that a disk of it starts as (repeatable); options: readonly, limit=100MiB/s, iops=1000")
    private List<String> images = List.of();

    @Option(
            names = {"--from", "--base"},
            paramLabel = "SAVED",
            description = "go on from a snapshot or a base instead of booting")
    private String base;

    @Option(
            names = {"-m", "--memory"},
            paramLabel = "SIZE",
            description = "guest memory, e.g. 256MiB (default of an image)")
    private String memory;

    @Option(names = "--cpus", paramLabel = "N", converter = WholeCpus.class, description = "number of CPUs (default 1)")
    private Integer cpus;

    @Option(
            names = "--cpu",
            paramLabel = "MODEL",
            description =
                    "what the guest sees: host, or x86-64-v2 or -v3 to move between different CPUs (default host)")
    private String cpu;

    @Option(
            names = "--kernel",
            paramLabel = "FILE",
            description =
                    "Linux (bzImage or vmlinux) or another ELF64 kernel, on the hosts under the same path (default:"
                            + " the built-in test guest)")
    private Path kernel;

    @Option(names = "--initrd", paramLabel = "FILE", description = "the kernel's initial RAM disk")
    private Path initrd;

    @Option(
            names = "--module",
            paramLabel = "FILE[,WORDS]",
            description = "a file for a Multiboot kernel, and the words that it gets with that (repeatable)")
    private List<String> modules = List.of();

    @Option(
            names = {"--cmdline", "--args"},
            paramLabel = "TEXT",
            description = "the kernel's command line; with an IMAGE, words behind its own")
    private String args;

    @Option(
            names = "--boot",
            paramLabel = "HOW",
            description = "how the kernel is started: auto, linux, pvh or elf64 (default auto: as its file asks)")
    private String boot;

    @Option(
            names = {"--net", "--network"},
            paramLabel = "NETWORK",
            description =
                    "nat (default of an image), none, bridge:NAME of a bridge on the host, or nat:8080:80 for a port of the"
                            + " host that leads to one of the guest (repeatable); with ,limit=100Mbit for what it may send"
                            + " and receive")
    private List<String> networks = List.of();

    @Option(
            names = "--hypervisor",
            paramLabel = "KIND",
            description = "kvm or qemu (default: what the host finds best)")
    private String hypervisor;

    @Mixin
    private ImageOptions ofImage;

    @Mixin
    private DeviceOptions devices;

    @Mixin
    private BundleRun bundle;

    @Option(
            names = "--alone",
            description =
                    "run a .smolmachine file without a cluster, until Ctrl-C; nothing of it stays (default where no node is known)")
    private boolean alone;

    @Option(
            names = "--restart",
            paramLabel = "POLICY",
            description =
                    "when it starts again by itself: never (default), on-failure[:N], unless-stopped or always. Without --host also on another host when its own dies, from its images or the saved disks that it started from")
    private String restart;

    @Option(names = "--host", paramLabel = "HOST", description = "the host to run on (default: the scheduler's choice)")
    private String host;

    @Option(
            names = "--save-base",
            paramLabel = "BASE",
            description = "once the guest prints --save-when, keep its memory, devices and disks as a base")
    private String saveBase;

    @Option(
            names = "--save-when",
            paramLabel = "LINE",
            defaultValue = "ready",
            description = "the line that tells that the guest is ready to be saved (default: ready)")
    private String saveWhen;

    @Option(
            names = "--iso-boot",
            paramLabel = "HOW",
            description =
                    "how an ISO starts: fast, by what its boot loader's configuration names (default), or bios, by its"
                            + " own boot loader on SeaBIOS")
    private String isoBoot;

    @Option(names = "--iso-entry", paramLabel = "ENTRY", description = "number, title or id in the ISO's boot menu")
    private String isoEntry;

    @Parameters(
            index = "0",
            arity = "0..1",
            paramLabel = "IMAGE",
            description = {
                "an image of the cluster that is started, or",
                "a .smolmachine file of 'stardust pack', here or on a web server, whose VM goes on from its moment, or",
                "an ISO file that the node can read: imported, put into the CD drive and started"
            })
    private String word;

    @Parameters(
            index = "1..*",
            arity = "0..*",
            paramLabel = "COMMAND",
            description = "the program in the image and its arguments (default: the image's own)")
    private List<String> command = List.of();

    @Spec
    private CommandSpec spec;

    @Override
    public Integer call() throws IOException {
        if (!modules.isEmpty() && kernel == null) {
            throw new ParameterException(
                    spec.commandLine(), "--module is for a Multiboot kernel: name one by --kernel");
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
                    word + " is a packed VM, which is run by a name that ends in " + BundleRun.SUFFIX + ": rename it");
        }
        bundle.requireNone();
        if (alone) {
            throw new CliException(
                    CliException.USAGE,
                    "--alone is for a " + BundleRun.SUFFIX + " file, which has all that its VM needs");
        }
        if (word != null && !word.endsWith(".iso")) {
            return runImage();
        }
        if (!command.isEmpty()) {
            throw new CliException(CliException.USAGE, "an ISO takes no command: its system is at 'stardust console'");
        }
        ofImage.requireNone();
        Path iso = word == null ? null : CliContext.current().path(word);
        String how = IsoBoot.field(isoBoot, boot);
        ApiClient client = node.client();
        String cd = null;
        if (iso != null) {
            cd = IsoImport.ensure(client, iso);
            name = name != null ? name : IsoImport.nameOf(iso);
            memory = memory != null ? memory : ISO_MEMORY;
        }
        if (name == null) {
            throw new CliException(
                    CliException.USAGE,
                    "run needs an image ('stardust image ls'), or --name for a VM of something else");
        }
        Map<String, Object> vm = common(false);
        put(vm, "base", base);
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

    private int runBundle() throws IOException {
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
                    word + " has its disks, kernel and command: leave --kernel, --initrd, --cmdline, --boot, --from,"
                            + " --disk, --hypervisor, --save-base, the options of ISOs and a COMMAND out");
        }
        ofImage.requireNoneBut(true);
        Map<String, Object> vm = common(false);

        ofImage.addVolumesTo(vm);
        Consumer<ApiClient> start = client -> {
            FolderHost.choose(client, vm);
            print(bundle.run(client, word, vm, ofImage.secrets()));
        };
        if (alone || !node.isKnown()) {
            bundle.look(word);
            new PassingNode(spec.commandLine().getErr()).serve(start);
        } else {
            start.accept(node.client());
        }
        return 0;
    }

    private void print(Plan result) {
        output.print(spec.commandLine().getOut(), result, out -> PsCommand.table(result.vms())
                .print(out));
    }

    private Plan start(ApiClient client, Map<String, Object> vm) {
        return TypedWords.told(() -> Jobs.run(client, Vms.RUN, ApiClient.JSON.valueToTree(vm), name, state -> {}));
    }

    /** Keeps the VM, which runs, as a base. */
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
                        saveBase, saved.memoryMib(), Units.bytes(saved.storedBytes())));
    }

    /** What all VMs may have. */
    private Map<String, Object> common(boolean image) {
        Map<String, Object> vm = new LinkedHashMap<>();
        put(vm, "name", name);
        put(vm, "memory", memory);
        put(vm, "cpus", cpus);
        put(vm, "cpu", cpu);
        put(vm, "hypervisor", hypervisor);
        put(vm, "host", host);
        put(vm, "restart", restart);
        List<Map<String, Object>> all = ImageOptions.networks(networks, ofImage.ports(), image);
        if (!all.isEmpty()) {
            vm.put("networks", all);
        }
        if (!images.isEmpty()) {
            vm.put("disks", images.stream().map(DiskOption::parse).toList());
        }
        vm.putAll(devices.given());
        return vm;
    }

    private int runImage() {
        PrintWriter err = spec.commandLine().getErr();
        return InGuest.guarded(err, () -> {
            if (kernel != null
                    || initrd != null
                    || base != null
                    || devices.given().containsKey("cd")
                    || isoBoot != null
                    || isoEntry != null
                    || boot != null) {
                throw new CliException(
                        CliException.USAGE,
                        "an IMAGE starts by itself: leave --kernel, --initrd, --boot, --base, --cd and"
                                + " the options of ISOs out, or the word '" + word + "'");
            }
            if (saveBase != null && !ofImage.detached()) {
                throw new CliException(
                        CliException.USAGE, "--save-base is for a VM that runs on when this command is over: add -d");
            }
            boolean terminal = ofImage.command().terminal();
            Map<String, Object> vm = common(true);
            ofImage.addTo(vm, word, command);
            put(vm, "cmdline", args);
            ApiClient client = node.client();
            String image = ImagePull.ensure(client, word, err);
            name = name != null ? name : ImageOptions.nameFor(image);
            vm.put("image", image);
            vm.put("name", name);
            FolderHost.choose(client, vm);
            if (!ofImage.detached()) {
                return new ImageRun(client, vm, terminal, ofImage.command().interactive(), ofImage.removed(), err)
                        .run();
            }
            start(client, vm);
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
