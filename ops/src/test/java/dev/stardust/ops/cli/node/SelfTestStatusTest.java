package dev.stardust.ops.cli.node;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import dev.stardust.ops.resource.Nodes;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class SelfTestStatusTest {
    private static Nodes.Self node(String state) {
        return new Nodes.Self(
                "id",
                "a",
                "member",
                "c",
                "",
                1,
                new Nodes.Hypervisors(
                        new Nodes.Kvm(true, true, ""),
                        new Nodes.Qemu(true, "kvm", ""),
                        "kvm",
                        state == null ? null : new Nodes.SelfTest(state, "the reason")));
    }

    @Test
    void upWaitsForTheTestAndPrintsWhyItFailed() {
        Iterator<Nodes.Self> replies = List.of(node("running"), node("failed")).iterator();

        Nodes.Self self = SelfTestStatus.await(replies::next);

        String notice =
                SelfTestStatus.notice(self.hypervisors(), "stardust doctor").orElseThrow();
        assertTrue(notice.contains("the reason") && notice.contains("run on QEMU"), notice);
    }

    @Test
    void upPrintsNoNoticeWithoutAFailure() {
        assertEquals(Optional.empty(), SelfTestStatus.notice(node(null).hypervisors(), ""));
        assertEquals(Optional.empty(), SelfTestStatus.notice(node("passed").hypervisors(), ""));
    }
}
