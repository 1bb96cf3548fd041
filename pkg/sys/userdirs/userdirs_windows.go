package userdirs

// Variable names the environment variable from which the defaults for state and configuration come. It is not AppData,
// which roams to the user's other machines: a node's key and its folder's path belong to one machine.
const Variable = "LOCALAPPDATA"

func defaults(env func(string) string) Dirs {
	return Dirs{Home: env("USERPROFILE"), State: env(Variable), Config: env(Variable)}
}
