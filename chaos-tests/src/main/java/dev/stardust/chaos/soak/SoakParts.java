package dev.stardust.chaos.soak;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.TreeSet;
import java.util.stream.Stream;

/** Divides all long tests into parts that are each meant to take at most about 45 minutes on a slow machine with two cores. */
final class SoakParts {
    /** The parts of {@code soak core}, which must finish within 150 minutes on such a machine. */
    static final List<String> CORE = List.of(
            "upgrade-" + Version.LATEST, "kills", "chaos", "packages-tutorial", "kvm-migrate", "tests-compose-shop");

    private static final String TEST_SOURCES = "src/test/java/dev/stardust";

    /**
     * The parts that run tests with the tag {@code soak}. A class belongs to the first part whose pattern matches its
     * name below {@code dev.stardust}. The last pattern takes all other classes, so that none can be left out.
     */
    private static final List<TestGroup> TEST_GROUPS = List.of(
            new TestGroup("modules", "(chunk|cluster|hypervisor|migration|ops|scheduler|vm)\\..*"),
            new TestGroup("lab", "chaos\\.(lab|store)\\..*"),
            new TestGroup("storage", "chaos\\.(s3|simulation|tier|web)\\..*"),
            new TestGroup(
                    "hosts",
                    "chaos\\.(AddressChange|Demo|FiveHosts|HostRemoval|SecureCluster|SlowLink|Team|Up|Watching)Test"),
            new TestGroup("operations", "chaos\\.(CpuRebalance|LongMigration|OperationPairs|Upkeep.*)Test"),
            linux("systems", "Systems|KernelChange"),
            linux("compose-shop", "ComposeShop"),
            linux("applications", "WordPress|DockerLikeness|OrdinaryServers|Dashboard.*"),
            linux("deployments", "Compose|Deployment.*|ClusterNetwork|NetworkGuests"),
            linux("commands", "Container.*|DockerApi.*|MoveAnything|Everyday.*|Launcher|Readme|PortableApi"),
            linux("memory", "PortableMemory.*|MemoryFault|.*Persistent.*|SaveDevice|SecureBoot"),
            linux("guests", "Guest.*|Qemu.*|QuickBoot|Portable(Guest|Hotplug|LiveDeploy|Move|Run|State)"),
            linux("images", "PublishedImages|RemoteImage|LazyStart|OtherSystems|Portable(Base|Bundle|Layers|Snapshot)"),
            linux("density", "Portable(Balloon|Dax|Dedup|Gc|Ksm|Pressure|Sharing)"),
            linux("failover", "HostShutdown|ReplicatedDisks|Portable(Sleep|Upkeep|Volume)"),
            new TestGroup("other", ".*"));

    /** The steps of {@code soak kvm} that share a part, which is named after the first. Each other step is a part of its own. */
    private static final List<List<String>> SHORT_KVM_STEPS = List.of(
            List.of("readme", "volume", "port", "folder"),
            List.of("restore", "clone", "pack"),
            List.of("balloon", "sleep", "application"),
            List.of("vcpus", "persistent"),
            List.of("avx", "fallback"));

    private record TestGroup(String name, String pattern) {}

    private SoakParts() {}

    private static TestGroup linux(String name, String classes) {
        return new TestGroup(name, "chaos\\.linux\\.(" + classes + ")Test");
    }

    /** Returns the parts for the project in this directory. */
    static List<SoakPart> of(Path home) throws IOException {
        List<SoakPart> parts = new ArrayList<>(List.of(
                SoakPart.of("simulate", "simulate --seeds 1000"),
                SoakPart.of("hostile", "soak hostile --steps 200000"),
                SoakPart.of("store", "soak store --kills 50 --cuts 10 --flips 300"),
                SoakPart.of("kills", "soak kills --times 2"),
                SoakPart.of("leases", "soak leases --minutes 10"),
                SoakPart.of("link", "soak link"),
                SoakPart.of("churn", "soak churn"),
                SoakPart.of("postgres", "soak postgres"),
                SoakPart.of("postgres-vm", "soak postgres --runtime vm --kills 4 --restarts 20"),
                SoakPart.of("chaos", "chaos")));
        parts.addAll(testParts(home));
        parts.addAll(kvmParts());
        Version.RELEASED.forEach(
                release -> parts.add(SoakPart.of("upgrade-" + release, "soak upgrade --only " + release)));
        Stream.of(PackagesCommand.Part.values()).map(SoakParts::packagePart).forEach(parts::add);
        return parts;
    }

    private static SoakPart packagePart(PackagesCommand.Part source) {
        String name = source.name().toLowerCase(Locale.ROOT);
        SoakPart part = SoakPart.of("packages-" + name, "soak packages --only " + name);
        return switch (source) {
            // Every package contains the manual, but only lintian examines it.
            case DEB -> part.reading("docs/", "README.md", "CHANGELOG.md");
            case TUTORIAL -> part.reading("docs/tutorial.md");
            case GIT, README -> part.cloningHead();
            case TAR, DEBIAN13, CGROUP2 -> part;
        };
    }

    private static List<SoakPart> kvmParts() {
        return KvmSteps.ALL.stream()
                .map(step -> SHORT_KVM_STEPS.stream()
                        .filter(steps -> steps.contains(step.name()))
                        .findFirst()
                        .orElse(List.of(step.name())))
                .distinct()
                .map(steps -> SoakPart.of("kvm-" + steps.get(0), "soak kvm --steps " + String.join(",", steps)))
                .map(part -> part.name().equals("kvm-readme") ? part.reading("README.md") : part)
                .toList();
    }

    private static List<SoakPart> testParts(Path home) throws IOException {
        Map<String, List<String>> classes = new LinkedHashMap<>();
        TEST_GROUPS.forEach(group -> classes.put(group.name(), new ArrayList<>()));
        for (String type : soakClasses(home)) {
            TestGroup group = TEST_GROUPS.stream()
                    .filter(candidate -> type.matches(candidate.pattern()))
                    .findFirst()
                    .orElseThrow();
            classes.get(group.name()).add("dev.stardust." + type);
        }
        return classes.entrySet().stream()
                .filter(group -> !group.getValue().isEmpty())
                .map(group -> SoakPart.of(
                        "tests-" + group.getKey(), "soak tests --only " + String.join(",", group.getValue())))
                .toList();
    }

    /** Returns the names, below {@code dev.stardust}, of the classes that have a JUnit or jqwik tag {@code soak}. */
    private static List<String> soakClasses(Path home) throws IOException {
        TreeSet<String> found = new TreeSet<>();
        List<Path> roots;
        try (Stream<Path> modules = Files.list(home)) {
            roots = modules.map(module -> module.resolve(TEST_SOURCES))
                    .filter(Files::isDirectory)
                    .toList();
        }
        for (Path root : roots) {
            try (Stream<Path> files = Files.walk(root)) {
                for (Path file : files.filter(path -> path.toString().endsWith("Test.java"))
                        .toList()) {
                    if (Files.readAllLines(file).stream()
                            .anyMatch(line -> line.matches(" *@[\\w.]*Tag\\(\"soak\"\\).*"))) {
                        found.add(root.relativize(file)
                                .toString()
                                .replace(".java", "")
                                .replace('/', '.'));
                    }
                }
            }
        }
        return List.copyOf(found);
    }
}
