package dev.stardust.chaos.lab.cases;

import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import dev.stardust.chaos.lab.LabContext;
import dev.stardust.chaos.lab.LinuxCase;
import dev.stardust.ops.node.EmbeddedNode;
import dev.stardust.ops.resource.Images;
import dev.stardust.ops.resource.Nodes;
import dev.stardust.ops.resource.Snapshots;
import dev.stardust.ops.resource.Vms;
import dev.stardust.vm.state.Kind;
import java.io.IOException;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;

/**
 * Tests cached boot on KVM. The first VM of an image boots normally, the second starts from the image boot, and the
 * third is a clone. The fourth has a larger disk, and starts from the kernel boot. All must share a worker, yet have
 * their own host name, addresses and random numbers.
 */
final class SavedBootCase implements LinuxCase {
    private static final int LOOK_MS = 500;

    /** Prints the VM's identity. The timestamp of init's start identifies the boot. */
    private static final String PRINT_IDENTITY =
            """
            /bin/busybox --install -s /bin
            while :; do
              gateway=$(ip route | awk '/default/ {print $3}')
              ping -c 1 -W 20 $gateway >/dev/null &&
                echo "is $(hostname) $(dmesg | grep 'Run /init' | tr -d ' ') $(cat /sys/class/net/eth0/address /proc/sys/kernel/random/uuid | xargs)" $(ip -4 -o address show eth0 | awk '{print $4}')
              sleep 10
            done
            """;

    @Override
    public String name() {
        return "saved-boot";
    }

    @Override
    public boolean hasNodeParts() {
        return true;
    }

    @Override
    public boolean hasAgent() {
        return true;
    }

    @Override
    public Duration limit() {
        return Duration.ofMinutes(15);
    }

    @Override
    public void run(LabContext lab) throws Exception {
        try (EmbeddedNode node = NodePair.node(lab.directory(), NodePair.ONE, NodePair.PORT_BASE_ONE)) {
            NodePair.await(node.ask(Nodes.INIT, null));
            importImage(lab, node);
            NodePair.await(node.ask(Vms.RUN, vm("first")));
            String[] first = awaitIdentity(lab, "first");
            while (node.catalog().now().all(Kind.BOOTS).size() < 2) {
                Thread.sleep(LOOK_MS); // The case's timeout ends this loop.
            }
            NodePair.await(node.ask(Vms.RUN, vm("second")));
            String[] second = awaitIdentity(lab, "second");
            NodePair.await(
                    node.ask(Snapshots.CLONE, new Snapshots.Clone("second", List.of("third"), null, null, null)));
            NodePair.await(node.ask(Vms.RUN, vm("fourth").put("diskSize", "11GiB")));
            List<String[]> all = List.of(first, second, awaitIdentity(lab, "third"), awaitIdentity(lab, "fourth"));
            String said = Arrays.deepToString(all.toArray());
            for (int word = 2; word < first.length; word++) {
                int at = word;
                long kinds = all.stream()
                        .filter(words -> words.length == first.length)
                        .map(words -> words[at])
                        .distinct()
                        .count();
                LabContext.check(
                        kinds == (word == 2 ? 1 : all.size()),
                        "the VMs must share one boot but differ in MAC, UUID and IP address; field " + word
                                + " is wrong in " + said);
            }
            Vms.Vm[] vms = NodePair.await(node.ask(Vms.LIST, null));
            LabContext.check(
                    Stream.of(vms).map(Vms.Vm::worker).distinct().count() == 1,
                    "the VMs should share one worker, but use several");
            lab.note(said);
            for (Vms.Vm vm : vms) {
                NodePair.await(node.ask(Vms.REMOVE, null, "vm", vm.name(), "force", "true"));
            }
        }
    }

    private static void importImage(LabContext lab, EmbeddedNode node) throws IOException, InterruptedException {
        NodePair.await(node.ask(
                Images.IMPORT_KERNEL,
                new Images.KernelImport(
                        "linux",
                        lab.files().vmlinux().toString(),
                        lab.files().discs().toString())));
        ObjectNode boot = JsonNodeFactory.instance
                .objectNode()
                .put("kernel", "linux")
                .put("root", "/dev/vda")
                .put("rootType", "ext4")
                .put("init", "agent")
                .put("args", AgentCase.WORDS_OF_LAB);
        NodePair.await(node.ask(
                Images.IMPORT, new Images.Import("root", lab.files().root().toString(), boot)));
    }

    private static ObjectNode vm(String name) {
        ObjectNode vm = JsonNodeFactory.instance.objectNode().put("name", name).put("image", "root");
        vm.putArray("networks").addObject().put("type", "nat");
        vm.putArray("command").add("/bin/busybox").add("sh").add("-c").add(PRINT_IDENTITY);
        return vm;
    }

    private static String[] awaitIdentity(LabContext lab, String vm) throws IOException, InterruptedException {
        return lab.follow(lab.directory()
                        .resolve(NodePair.ONE)
                        .resolve("vms")
                        .resolve(vm)
                        .resolve("serial.log"))
                .await("is " + vm + " ")
                .split(" ");
    }
}
