package dev.stardust.vm.qemu;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import dev.stardust.hypervisor.machine.MachineException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * The CPUID feature bits that a QEMU shows its guest. QEMU's migration stream does not carry them, and QEMU loads a state
 * on any CPU. The guest then crashes at the first instruction that the new CPU lacks.
 *
 * <p>So they are recorded in the JSON description that ends the stream. QEMU skips the description, which keeps such
 * states loadable by older versions of Stardust.
 *
 * @param words feature bits by {@code LEAF.SUBLEAF.REGISTER}
 */
record CpuFeatures(Map<String, Long> words) {
    private static final long COMMAND_MS = 30_000;

    /** {@code QEMU_VM_VMDESCRIPTION}, followed by a big-endian length. */
    private static final byte DESCRIPTION = 6;

    private static final int HEADER_BYTES = 1 + Integer.BYTES;
    private static final String PREFIX = "{\"stardust_cpu\": \"";
    private static final int MAX_TEXT_BYTES = 8 << 10;
    private static final Pattern WORD = Pattern.compile("([0-9a-f]{1,8}\\.[0-9a-f]{1,8}\\.E[A-D]X)=([0-9a-f]{1,8})");

    /**
     * Bits that differ between AMD and Intel hosts under one CPU model, and that no instruction depends on. On KVM the guest sees
     * the host's vendor, and for AMD QEMU repeats bits of leaf 1 in leaf 0x80000001. ERMS only reports that {@code rep movsb} is
     * fast; the model for x86-64-v3 has it, but older AMD CPUs of that level do not.
     */
    private static final Map<String, Long> IGNORED = Map.of("80000001.0.EDX", 0x0183_f3ffL, "7.0.EBX", 1L << 9);

    /** Queries the features of QEMU's first vCPU, excluding those that the accelerator cannot provide. */
    static CpuFeatures of(Monitor monitor) {
        JsonNodeFactory json = JsonNodeFactory.instance;
        String cpu = monitor.execute("query-cpus-fast", json.objectNode(), COMMAND_MS)
                .path(0)
                .path("qom-path")
                .asText();
        JsonNode reply = monitor.execute(
                "qom-get", json.objectNode().put("path", cpu).put("property", "feature-words"), COMMAND_MS);
        Map<String, Long> words = new TreeMap<>();
        for (JsonNode word : reply) {
            long bits = word.path("features").asLong() & 0xffff_ffffL;
            if (bits != 0) {
                String leaf = Integer.toHexString(word.path("cpuid-input-eax").asInt());
                String subleaf =
                        Integer.toHexString(word.path("cpuid-input-ecx").asInt());
                words.put(
                        leaf + "." + subleaf + "." + word.path("cpuid-register").asText(), bits);
            }
        }
        return new CpuFeatures(words);
    }

    /** Returns a stream that QEMU has just written, with these features recorded in it. */
    byte[] recordIn(byte[] stream) {
        int json = description(stream);
        if (json < 0) {
            throw new MachineException(
                    "cannot record the CPU's features: QEMU's state does not end with a description");
        }
        byte[] member = words.entrySet().stream()
                .map(word -> word.getKey() + "=" + Long.toHexString(word.getValue()))
                .collect(Collectors.joining(" ", PREFIX, "\", "))
                .getBytes(StandardCharsets.US_ASCII);
        int rest = stream.length - json - 1;
        return ByteBuffer.allocate(json + member.length + rest)
                .put(stream, 0, json - Integer.BYTES)
                .putInt(member.length + rest)
                .put(member)
                .put(stream, json + 1, rest)
                .array();
    }

    /** Refuses a stream whose guest has seen a feature that is not among these. Older streams record none, and pass. */
    void requireAllOf(byte[] stream) {
        List<String> missing = new ArrayList<>();
        Matcher saved = WORD.matcher(recorded(stream));
        while (saved.find()) {
            long accepted = words.getOrDefault(saved.group(1), 0L) | IGNORED.getOrDefault(saved.group(1), 0L);
            long bits = Long.parseLong(saved.group(2), 16) & ~accepted;
            if (bits != 0) {
                missing.add("CPUID " + saved.group(1) + " bits 0x" + Long.toHexString(bits));
            }
        }
        if (!missing.isEmpty()) {
            throw new MachineException("this host's CPU lacks features that the saved guest has seen ("
                    + String.join(", ", missing) + "): use a host with the same or a newer CPU, or create the VM with"
                    + " '--cpu x86-64-v2' so that it can move between different CPUs");
        }
    }

    private static String recorded(byte[] stream) {
        int json = description(stream);
        if (json < 0) {
            return "";
        }
        String start =
                new String(stream, json, Math.min(MAX_TEXT_BYTES, stream.length - json), StandardCharsets.US_ASCII);
        int end = start.indexOf('"', PREFIX.length());
        return start.startsWith(PREFIX) && end >= 0 ? start.substring(PREFIX.length(), end) : "";
    }

    /** The offset of the description's opening brace, or -1. JSON text never contains the section's type byte. */
    private static int description(byte[] stream) {
        ByteBuffer bytes = ByteBuffer.wrap(stream);
        for (int json = stream.length - 1; json >= HEADER_BYTES; json--) {
            if (stream[json - HEADER_BYTES] == DESCRIPTION
                    && stream[json] == '{'
                    && bytes.getInt(json - Integer.BYTES) == stream.length - json) {
                return json;
            }
        }
        return -1;
    }
}
