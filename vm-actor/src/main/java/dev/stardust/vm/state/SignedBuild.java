package dev.stardust.vm.state;

/**
 * The signed list of the files of one Stardust build, under the key {@code signed-builds/SHA256}.
 *
 * @param files one line for each file, as {@code sha256sum} prints it; the key is the SHA-256 of this text
 * @param signature Base64
 * @param added when the cluster received the list, ISO 8601
 */
public record SignedBuild(String files, String signature, String added) {}
