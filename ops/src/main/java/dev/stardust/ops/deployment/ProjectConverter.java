package dev.stardust.ops.deployment;

import dev.stardust.ops.compose.UploadedProject;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import dev.stardust.ops.resource.Dashboard;
import dev.stardust.ops.member.Member;
import dev.stardust.ops.member.Settings;

/** Translates the Compose projects that clients without a translator upload. */
public record ProjectConverter(Settings settings, Supplier<Member> node) {
    public CompletionStage<Dashboard.Converted> convert(Dashboard.Project project) {
        return node.get().withFiles(() -> UploadedProject.convert(project, Member.temporary(settings)));
    }
}
