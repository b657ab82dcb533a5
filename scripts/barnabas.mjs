// The barnabas command under an earlier path.
import '../bin/barnabas';
