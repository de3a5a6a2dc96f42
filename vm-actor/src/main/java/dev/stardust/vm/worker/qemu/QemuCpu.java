package dev.stardust.vm.worker.qemu;

import static dev.stardust.vm.platform.ProcessKind.BOTH;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.stardust.cluster.json.JsonMappers;
import dev.stardust.hypervisor.kvm.CpuFeatureSet;
import dev.stardust.vm.network.ProcessRunner;
import dev.stardust.vm.platform.Programs;
import dev.stardust.vm.platform.RunsIn;
import dev.stardust.vm.spec.driver.Accelerator;
import dev.stardust.vm.spec.network.NetworkException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Finds the features of QEMU's model of the host's CPU, and limits a guest to some of them. */
@RunsIn(BOTH)
public final class QemuCpu {
    static final String HOST_MODEL = "host,migratable=on";

    private static final Pattern FLAGS = Pattern.compile("Recognized CPUID flags:(.*)", Pattern.DOTALL);

    /** Hiding a weakness would make the guest skip a mitigation. */
    private static final Set<String> WEAKNESSES = Set.of("rsba", "rrsba");

    private static final String QUERY =
            """
            {"execute": "qmp_capabilities"}
            {"execute": "qom-get", "arguments": {"path": "/machine/unattached/device[0]", "property": "feature-words"}}
            {"execute": "quit"}
            """;

    private static volatile List<String> flags;

    private QemuCpu() {}

    /** Returns the CPUID bits that QEMU gives a guest with {@code cpu: host} on KVM. Starts a QEMU that runs no guest. */
    public static Map<String, Long> hostWords() throws IOException {
        return wordsOf(Accelerator.KVM, HOST_MODEL);
    }

    static Map<String, Long> wordsOf(Accelerator accelerator, String model) throws IOException {
        String options = "-nodefaults -no-user-config -display none -S -m 16 -qmp stdio -machine " + MachineTypes.here()
                + ",smm=off -accel " + accelerator.option() + " -cpu " + model;
        ObjectMapper json = JsonMappers.STRICT;
        for (String line : run(QUERY, options.split(" ")).lines().toList()) {
            JsonNode reply = json.readTree(line).path("return");
            if (reply.isArray()) {
                return words(reply);
            }
        }
        throw new IOException("QEMU did not report its CPU features");
    }

    /** Converts the property {@code feature-words} of a vCPU to bits by {@code LEAF.SUBLEAF.REGISTER}. */
    static Map<String, Long> words(JsonNode property) {
        Map<String, Long> words = new TreeMap<>();
        for (JsonNode word : property) {
            long bits = word.path("features").asLong() & 0xffff_ffffL;
            if (bits != 0) {
                String leaf = Integer.toHexString(word.path("cpuid-input-eax").asInt());
                String subleaf =
                        Integer.toHexString(word.path("cpuid-input-ecx").asInt());
                words.put(
                        leaf + "." + subleaf + "." + word.path("cpuid-register").asText(), bits);
            }
        }
        return words;
    }

    /**
     * Returns whether QEMU shows a guest just these features on every host. That needs a name for each of them. Any
     * other guest sees all features of its current host.
     */
    public static boolean canPin(CpuFeatureSet features) {
        return features.equals(features.allowed());
    }

    /** Returns the options after the model's name that hide all other features. */
    static String limitTo(CpuFeatureSet features) throws IOException {
        Set<String> kept = features.names();
        return flags().stream()
                .filter(flag -> !kept.contains(flag) && !WEAKNESSES.contains(flag))
                .map(flag -> "," + flag + "=off")
                .collect(Collectors.joining("", ",pmu=off,host-phys-bits-limit=" + features.addressBits(), ""));
    }

    /** QEMU refuses a name that it does not know, and each version knows others. */
    private static List<String> flags() throws IOException {
        if (flags == null) {
            Matcher help = FLAGS.matcher(run("", "-cpu", "help"));
            if (!help.find()) {
                throw new IOException("'" + Programs.QEMU + " -cpu help' lists no CPU features");
            }
            flags = Stream.of(help.group(1).strip().split("\\s+")).distinct().toList();
        }
        return flags;
    }

    private static String run(String input, String... options) throws IOException {
        List<String> command = new ArrayList<>(List.of(options));
        command.add(0, Programs.require(Programs.QEMU, "qemu-system-x86").toString());
        try {
            return new ProcessRunner().run(command, input);
        } catch (NetworkException e) {
            throw new IOException("cannot query QEMU's CPU features: " + e.getMessage(), e);
        }
    }
}
