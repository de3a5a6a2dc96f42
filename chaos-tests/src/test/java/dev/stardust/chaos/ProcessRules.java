package dev.stardust.chaos;

import static dev.stardust.vm.platform.ProcessKind.BOTH;
import static dev.stardust.vm.platform.ProcessKind.NODE;
import static dev.stardust.vm.platform.ProcessKind.WORKER;

import com.tngtech.archunit.core.domain.Dependency;
import com.tngtech.archunit.core.domain.JavaClass;
import dev.stardust.vm.platform.ProcessKind;
import dev.stardust.vm.platform.RunsIn;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** Finds the code that contradicts {@link RunsIn}, for {@link ArchitectureTest}. */
final class ProcessRules {
    private static final Pattern MARKED_MODULES = Pattern.compile("dev\\.stardust\\.(vm|migration)\\..*");
    private static final Pattern NODE_MODULES = Pattern.compile("dev\\.stardust\\.(scheduler|ops)\\..*");
    private static final String WORKER_MAIN = "dev.stardust.ops.node.WorkerMain";

    /** Actors and the cluster state. */
    private static final Pattern CLUSTER = Pattern.compile(
            "org\\.apache\\.(pekko|ratis)\\..*" + "|dev\\.stardust\\.(vm\\.state\\..*|cluster\\.kv\\..*)");

    /** The uses of worker code from outside a worker. */
    private static final Set<String> ALLOWED = Set.of(
            // These name the main class of a worker process, or run a worker in the node's process.
            "ops.node.ClusterSession -> ops.node.WorkerMain",
            "ops.node.EmbeddedNode -> ops.node.WorkerMain",
            "vm.machine.selftest.SelfTestProcess -> vm.machine.selftest.worker.SelfTestMain",
            "vm.worker.client.InProcessWorkers -> vm.worker.server.WorkerOp",
            "vm.worker.client.InProcessWorkers -> vm.worker.server.WorkerRuntime");

    private ProcessRules() {}

    static Set<String> unmarkedPackages(List<JavaClass> product) {
        Set<String> unmarked = new TreeSet<>();
        for (JavaClass type : product) {
            if (MARKED_MODULES.matcher(type.getName()).matches()
                    && !type.getPackage().isAnnotatedWith(RunsIn.class)) {
                unmarked.add(type.getPackageName());
            }
        }
        return unmarked;
    }

    static Set<String> packagesOfBothProcesses(List<JavaClass> product) {
        Set<String> mixed = packagesOf(product, WORKER);
        mixed.retainAll(packagesOf(product, NODE));
        return mixed;
    }

    private static Set<String> packagesOf(List<JavaClass> product, ProcessKind kind) {
        return product.stream()
                .filter(type -> runsIn(type, kind))
                .map(JavaClass::getPackageName)
                .collect(Collectors.toCollection(TreeSet::new));
    }

    /** Starts from worker code and shared code, and follows their dependencies through the lower modules. */
    static Set<String> nodeCodeUsedByWorkers(List<JavaClass> product) {
        Deque<JavaClass> pending = new ArrayDeque<>();
        product.stream()
                .filter(type -> runsIn(type, WORKER) || runsIn(type, BOTH))
                .forEach(pending::add);
        Set<JavaClass> seen = new HashSet<>(pending);
        Set<String> found = new TreeSet<>();
        while (!pending.isEmpty()) {
            JavaClass type = pending.remove();
            for (Dependency dependency : type.getDirectDependenciesFromSelf()) {
                JavaClass target = dependency.getTargetClass().getBaseComponentType();
                if (runsIn(target, NODE) || CLUSTER.matcher(target.getName()).matches()) {
                    found.add(describe(type, target));
                } else if (target.getName().startsWith("dev.stardust.") && seen.add(target)) {
                    pending.add(target);
                }
            }
        }
        return found;
    }

    /** Exempts the CLI, which serves local volumes with the worker's disk code. */
    static Set<String> workerCodeUsedElsewhere(List<JavaClass> product) {
        Set<String> found = new TreeSet<>();
        for (JavaClass type : product) {
            if (runsIn(type, WORKER) || type.getPackageName().equals("dev.stardust.ops.cli.volume")) {
                continue;
            }
            for (Dependency dependency : type.getDirectDependenciesFromSelf()) {
                JavaClass target = dependency.getTargetClass().getBaseComponentType();
                if (runsIn(target, WORKER)) {
                    found.add(describe(type, target));
                }
            }
        }
        found.removeAll(ALLOWED);
        return found;
    }

    private static boolean runsIn(JavaClass type, ProcessKind kind) {
        return process(type).equals(Optional.of(kind));
    }

    /** Returns the innermost mark. It is empty for the lower modules, which both processes use as libraries. */
    private static Optional<ProcessKind> process(JavaClass type) {
        if (NODE_MODULES.matcher(type.getName()).matches()) {
            return Optional.of(type.getName().equals(WORKER_MAIN) ? WORKER : NODE);
        }
        if (!MARKED_MODULES.matcher(type.getName()).matches()) {
            return Optional.empty();
        }
        return type.tryGetAnnotationOfType(RunsIn.class)
                .map(RunsIn::value)
                .or(() -> type.getEnclosingClass().flatMap(ProcessRules::process))
                .or(() -> type.getPackage().tryGetAnnotationOfType(RunsIn.class).map(RunsIn::value));
    }

    private static String describe(JavaClass origin, JavaClass target) {
        return PublicTypes.topLevelName(origin.getName()) + " -> " + PublicTypes.topLevelName(target.getName());
    }
}
