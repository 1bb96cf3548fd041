import com.jcraft.jsch.ChannelSftp;
import com.jcraft.jsch.JSch;
import com.jcraft.jsch.Session;
import java.util.Iterator;
import java.util.List;

/** Runs SFTP commands with JSch, the library of many Android apps: PORT PASSWORD COMMAND... */
public class Client {
    public static void main(String[] arguments) throws Exception {
        Iterator<String> words = List.of(arguments).iterator();
        JSch jsch = new JSch();
        jsch.setKnownHosts("known_hosts");
        Session session = jsch.getSession("phone", "server", Integer.parseInt(words.next()));
        session.setPassword(words.next());
        session.connect();
        try {
            ChannelSftp sftp = (ChannelSftp) session.openChannel("sftp");
            sftp.connect();
            while (words.hasNext()) {
                switch (words.next()) {
                    case "get" -> sftp.get(words.next(), words.next());
                    case "put" -> sftp.put(words.next(), words.next());
                    case "rename" -> sftp.rename(words.next(), words.next());
                    case "rm" -> sftp.rm(words.next());
                    case "mkdir" -> sftp.mkdir(words.next());
                    default -> throw new IllegalArgumentException("unknown command");
                }
            }
        } finally {
            session.disconnect();
        }
    }
}
