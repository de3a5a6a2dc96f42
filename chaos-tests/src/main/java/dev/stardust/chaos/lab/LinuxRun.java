package dev.stardust.chaos.lab;

import dev.stardust.chaos.External;
import dev.stardust.chaos.lab.cases.LinuxCases;
import dev.stardust.vm.boot.initramfs.Initramfs;
import dev.stardust.vm.boot.initramfs.KernelModules;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * Runs test cases with unmodified Linux guests, in an emulated lab machine or on this host, and returns the result of
 * each.
 */
final class LinuxRun implements AutoCloseable {
    /** The time allowed for the lab machine's own start and shutdown. */
    private static final Duration LAB_LIMIT = Duration.ofMinutes(2);

    /**
     * The time allowed per case on a slow or busy host; most take 6 to 20 s. The longest timeout of any case is added
     * once.
     */
    private static final Duration CASE_LIMIT = Duration.ofSeconds(40);

    private static final int COPY_TIMEOUT_S = 60;

    private final boolean inLab;
    private final Path directory;
    private final List<Path> more;

    /** Holds the jars that the lab machines share. */
    private final TempDirectory shared;

    /** The jars built so far, by class path. */
    private final Map<List<Path>, LabJars> jars = new HashMap<>();

    /** @param directory receives temporary images and the console logs, which are kept */
    LinuxRun(LinuxMode mode, Path directory) throws IOException {
        this(mode, directory, List.of());
    }

    /** @param more files and directories to put next to the cases' CDs */
    LinuxRun(LinuxMode mode, Path directory, List<Path> more) throws IOException {
        this.more = List.copyOf(more);
        inLab = mode == LinuxMode.LAB || (mode == LinuxMode.AUTO && !HostKvm.runsLinux());
        this.directory = Files.createDirectories(directory);
        shared = TempDirectory.create(this.directory, "shared-");
    }

    /** Where the cases run, for the user. */
    String place() {
        return inLab ? "a lab machine" : "this host";
    }

    /**
     * Runs the cases in one lab machine and one JVM. A case that fails because of the lab machine is retried once in a
     * new one; see docs/internals/testing.md.
     */
    List<Verdict> run(String name, List<LinuxCase> cases) throws IOException {
        return run(name, cases, false);
    }

    /** As {@link #run}, for cases whose lab has several CPUs. */
    List<Verdict> runWithSeveralCpus(String name, List<LinuxCase> cases) throws IOException {
        return run(name, cases, true);
    }

    private List<Verdict> run(String name, List<LinuxCase> cases, boolean severalCpus) throws IOException {
        LabConsole console = console(cases);
        LabWatchdog watch = new LabWatchdog(console, severalCpus);
        List<Verdict> verdicts = new ArrayList<>(console.verdicts(attempt(name, cases, console, watch)));
        boolean stuck = inLab && verdicts.stream().anyMatch(Verdict::isStuck);
        List<Verdict> ofLab = verdicts.stream()
                .filter(v -> console.isUnfinished(v.name())
                        ? watch.hung() || stuck || (severalCpus && console.kernelFailed())
                        : inLab && (v.isStuck() || (severalCpus && v.hasGuestCrashed())))
                .toList();
        if (!ofLab.isEmpty()) {
            ofLab.forEach(v -> System.out.println(
                    "stardust: retried after a stall of the emulator: " + v.name() + ": " + v.detail()));
            verdicts.removeAll(ofLab);
            List<LinuxCase> again =
                    ofLab.stream().map(v -> LinuxCases.named(v.name())).toList();
            LabConsole second = console(again);
            String end = attempt(name + "-again", again, second, new LabWatchdog(second, severalCpus));
            verdicts.addAll(second.verdicts(end));
        }
        return verdicts;
    }

    private static LabConsole console(List<LinuxCase> cases) {
        return new LabConsole(names(cases));
    }

    private static List<String> names(List<LinuxCase> cases) {
        return cases.stream().map(LinuxCase::name).toList();
    }

    private String attempt(String name, List<LinuxCase> cases, LabConsole console, LabWatchdog watch)
            throws IOException {
        Path log = directory.resolve(name + ".log");
        try (TempDirectory work = TempDirectory.create(directory, name + "-")) {
            List<String> command = prepare(cases, work.path(), result(cases, work.path()));
            ProcessWatchdog policies = inLab ? watch : took -> false;
            return ConsoleProcess.run(command, console, log, limit(cases), policies) + "; the console log is " + log;
        }
    }

    /**
     * Builds the images for the guests and the lab machine, and returns the command to run. Synchronized because it
     * fills a cache.
     *
     * @param result a disk whose writes are kept
     */
    synchronized List<String> prepare(List<LinuxCase> cases, Path work, Path result) throws IOException {
        LabCache cache = LabCache.ofUser();
        LabLinux linux = LabLinux.prepare(cache);
        Path initramfs = work.resolve("guest.cpio");
        new LabInitramfs(linux).writeForGuests(initramfs, cases);
        Path discs = Files.createDirectory(work.resolve("discs"));
        new CdImages(linux.bzImage(), initramfs).make(cases, discs);
        for (Path each : more) {
            External.run(COPY_TIMEOUT_S, List.of("cp", "-a", each.toString(), discs.toString()));
        }
        boolean agent = cases.stream().anyMatch(LinuxCase::hasAgent);
        if (agent) {
            Initramfs.own(linux.modules().directory(), discs.resolve(GuestFiles.AGENT));
        }
        if (cases.stream().anyMatch(each -> each.hasAgent() && each.hasNodeParts())) {
            copyModules(linux.modules(), discs);
        }
        if (agent || cases.stream().anyMatch(LinuxCase::hasRoot)) {
            RootImage.make(linux.busybox(), discs.resolve(GuestFiles.ROOT));
        }
        return inLab
                ? LabMachine.command(
                        LabImages.make(cache, linux, initramfs, discs, result, jars(cache, classPath(cases)), work),
                        names(cases),
                        cases.stream().mapToInt(LinuxCase::labCpus).max().orElse(1))
                : onHost(new GuestFiles(linux.bzImage(), linux.vmlinux(), initramfs, discs, result), cases);
    }

    /** Copies the modules for a node to import. Only virtio modules, because importing all would take minutes. */
    private static void copyModules(KernelModules modules, Path discs) throws IOException {
        Path to = Files.createDirectories(
                discs.resolve("lib/modules").resolve(modules.directory().getFileName()));
        List<String> order = modules.loadOrder(
                List.of("virtio_mmio", "virtio_blk", "virtio_net", "virtio_rng", "vmw_vsock_virtio_transport"));
        List<String> needs = new ArrayList<>();
        for (String name : order) {
            Files.write(to.resolve(name + ".ko"), modules.content(name));
            needs.add(name + ".ko:"
                    + modules.loadOrder(List.of(name)).stream()
                            .filter(other -> !other.equals(name))
                            .map(other -> " " + other + ".ko")
                            .collect(Collectors.joining()));
        }
        Files.write(to.resolve("modules.dep"), needs);
        for (String list : List.of("modules.alias", "modules.builtin")) {
            Files.copy(modules.directory().resolve(list), to.resolve(list));
        }
    }

    private LabJars jars(LabCache cache, List<Path> classPath) throws IOException {
        LabJars made = jars.get(classPath);
        if (made == null) {
            Path place = shared.path().resolve(Integer.toString(jars.size()));
            made = LabJars.make(JavaRuntime.prepare(cache), classPath, place);
            jars.put(classPath, made);
        }
        return made;
    }

    private static Duration limit(List<LinuxCase> cases) {
        Duration slowest =
                cases.stream().map(LinuxCase::limit).max(Duration::compareTo).orElse(Duration.ZERO);
        return LAB_LIMIT.plus(CASE_LIMIT.multipliedBy(cases.size())).plus(slowest);
    }

    /** Creates the empty disk that receives a guest's root disk. It is kept only if a case has a root disk. */
    private Path result(List<LinuxCase> cases, Path work) throws IOException {
        boolean root = cases.stream().anyMatch(LinuxCase::hasRoot);
        Path result = root ? resultOfRoot() : work.resolve("none.result");
        Files.deleteIfExists(result);
        try (RandomAccessFile file = new RandomAccessFile(result.toFile(), "rw")) {
            file.setLength((long) RootImage.SIZE_MIB << 20);
        }
        return result;
    }

    /** The root disk as the guest of the latest such case left it. */
    Path resultOfRoot() {
        return directory.resolve("root.result");
    }

    private static List<Path> classPath(List<LinuxCase> cases) {
        return LabClassPath.wanted(
                System.getProperty("java.class.path"), cases.stream().anyMatch(LinuxCase::hasNodeParts));
    }

    private static List<String> onHost(GuestFiles guest, List<LinuxCase> cases) {
        List<String> classPath = classPath(cases).stream().map(Path::toString).toList();
        List<String> command = new ArrayList<>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(LabProgram.arguments(classPath, guest));
        command.addAll(names(cases));
        return command;
    }

    /** Deletes the shared jars. */
    @Override
    public void close() throws IOException {
        shared.close();
    }
}
