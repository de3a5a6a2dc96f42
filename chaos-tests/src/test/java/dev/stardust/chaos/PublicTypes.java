package dev.stardust.chaos;

import static com.tngtech.archunit.core.domain.JavaModifier.PROTECTED;
import static com.tngtech.archunit.core.domain.JavaModifier.PUBLIC;
import static java.nio.charset.StandardCharsets.ISO_8859_1;

import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.properties.HasModifiers;
import java.io.IOException;
import java.io.InputStream;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Finds the top-level types that are public without need, for {@link ArchitectureTest}. */
final class PublicTypes {

    /** The types that {@code docs/reference/java-api.md} lists. */
    private static final Pattern SUPPORTED = Pattern.compile("ops\\.((client|resource)\\.\\w+|node\\.EmbeddedNode)");

    /** JNR implements the libraries in a class loader of its own. Ratis, Pekko and Logback create the others by name. */
    private static final Set<String> USED_BY_REFLECTION = Set.of(
            "cluster.security.cipher.CryptoLibrary",
            "chunk.chunk.Blake3Library",
            "migration.page.PageLibrary",
            "cluster.kv.PromptGrpc",
            "cluster.membership.RegistryDowning",
            "ops.node.RepeatedWarnings");

    /** Tests in other packages use these. */
    private static final Set<String> USED_BY_TESTS = Set.of(
            "vm.worker.protocol.Frames",
            "chunk.tier.memory.SharedView",
            "vm.snapshot.bundle.BundleException",
            "ops.cli.demo.Checker");

    private static final Pattern REFERENCE = Pattern.compile("dev/stardust/((?:[a-z0-9]+/)+)([A-Z]\\w*)");

    private PublicTypes() {}

    /** A type in the public signatures of a used type counts as used. */
    static Set<String> usedOnlyInTheirPackage(List<JavaClass> product, Iterable<JavaClass> users) throws IOException {
        Set<String> needed = new HashSet<>(USED_BY_REFLECTION);
        needed.addAll(USED_BY_TESTS);
        for (JavaClass user : users) {
            addTypesOfOtherPackages(user, needed);
        }
        Set<String> local = new TreeSet<>();
        for (JavaClass type : product) {
            String name = topLevelName(type.getName());
            if (SUPPORTED.matcher(name).matches()
                    || type.tryGetMethod("main", String[].class).isPresent()) {
                needed.add(name);
            } else if (type.isTopLevelClass() && isVisible(type)) {
                local.add(name);
            }
        }

        int before;
        do {
            before = needed.size();
            for (JavaClass type : product) {
                String name = topLevelName(type.getName());
                if (isVisible(type) && needed.contains(name)) {
                    signatureTypes(type).filter(other -> !other.equals(name)).forEach(needed::add);
                }
            }
        } while (needed.size() > before);
        local.removeAll(needed);
        return local;
    }

    /** Returns the name of the outermost type, without {@code dev.stardust}. */
    static String topLevelName(String name) {
        return name.replaceAll("^dev\\.stardust\\.|\\$.*", "");
    }

    /** Reads the class file, because ArchUnit does not report the use of a constant that the compiler has inlined. */
    private static void addTypesOfOtherPackages(JavaClass user, Set<String> used) throws IOException {
        try (InputStream in = user.getSource().orElseThrow().getUri().toURL().openStream()) {
            Matcher reference = REFERENCE.matcher(new String(in.readAllBytes(), ISO_8859_1));
            while (reference.find()) {
                String prefix = reference.group(1).replace('/', '.');
                if (!(user.getPackageName() + ".").equals("dev.stardust." + prefix)) {
                    used.add(prefix + reference.group(2));
                }
            }
        }
    }

    private static Stream<String> signatureTypes(JavaClass type) {
        return Stream.concat(
                        type.getAllClassesSelfIsAssignableTo().stream(),
                        type.getMembers().stream()
                                .filter(PublicTypes::isVisible)
                                .flatMap(member -> member.getAllInvolvedRawTypes().stream()))
                .map(each -> topLevelName(each.getName()));
    }

    private static boolean isVisible(HasModifiers element) {
        return element.getModifiers().contains(PUBLIC) || element.getModifiers().contains(PROTECTED);
    }
}
